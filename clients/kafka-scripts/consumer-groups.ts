// kafka-consumer-groups: lists the consumer groups, and shows their offsets and lags.
import { MoldauError } from '../../protocol/failure.ts'
import { note, printLine, printTable } from '../commands/base/print.ts'
import { committedOffsets, groupInfo, groupNames } from '../operations/requests/groups.ts'
import { boundsOf } from '../operations/requests/places.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { keyOf } from '../operations/requests/topics.ts'
import { CONNECTION_FLAGS, withCluster } from './cluster-access.ts'
import { Flags } from './flags.ts'

const NAMES = {
  withValue: [...CONNECTION_FLAGS, 'group', 'timeout'],
  switches: ['list', 'describe', 'all-groups', 'offsets']
}
const HEADINGS = 'GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID HOST CLIENT-ID'.split(' ')

export async function run(args: readonly string[]): Promise<void> {
  const flags = new Flags(args, NAMES)
  const isList = flags.action('list', 'describe') === 'list'
  const isAll = isList || flags.action('group', 'all-groups') === 'all-groups'
  await withCluster(flags, async remote => {
    const groups = isAll
      ? [...(await groupNames(remote, 'classic')), ...(await groupNames(remote, 'consumer'))].sort()
      : flags.all('group')
    for (const group of groups) {
      if (isList) printLine(group)
      else await describe(remote, group)
    }
  })
}

async function describe(remote: Remote, group: string): Promise<void> {
  const { state, members } = await groupInfo(remote, group)
  if (state === 'Dead') throw new MoldauError('ERR_UNKNOWN_NAME', `Consumer group '${group}' does not exist.`)
  if (members.length === 0) note(`\nConsumer group '${group}' has no active members.`)
  const committed = new Map((await committedOffsets(remote, group)).map(each => [keyOf(each), each]))
  const assigned = members.flatMap(member => member.partitions.map(each => ({ ...each, member })))
  const owners = new Map(assigned.map(each => [keyOf(each), each]))
  const partitions = new Map([...committed.values(), ...assigned].map(each => [keyOf(each), each]))
  const rows = (await boundsOf(remote, [...partitions.values()])).map(each => {
    const offset = committed.get(keyOf(each))?.offset
    const { memberId, clientHost, clientId } = owners.get(keyOf(each))?.member ?? {}
    const lag = offset === undefined ? undefined : each.end - offset
    const cells = [group, each.topic, each.partition, offset, each.end, lag, memberId, clientHost, clientId]
    return cells.map(cell => `${cell ?? '-'}`)
  })
  printLine('')
  printTable(HEADINGS, rows)
}
