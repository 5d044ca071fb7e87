// moldau group: list, describe, delete, seek.
import type { Command } from 'commander'
import { ErrorCode } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { deleteGroups } from '../../protocol/messages/delete-groups.ts'
import type { TimestampMs } from '../../protocol/types.ts'
import { type DescribedPartition, describedPartitions, endsOf } from '../operations/group-positions.ts'
import { ageText } from '../operations/quantities.ts'
import { type GroupInfo, knownGroup, listedGroups } from '../remote/groups.ts'
import { ResponseError } from '../remote/remote.ts'
import { keyOf } from '../remote/topics.ts'
import { type ConnectionFlags, type OutputFlags, withConnection, withOutput, withRemote } from './connection-flags.ts'
import { defineSeek } from './group-seek.ts'
import { printJson, printLine, printTable } from './print.ts'

type Flags = ConnectionFlags & OutputFlags

export function define(command: Command): void {
  withOutput(withConnection(command.command('list')))
    .description('List the groups of all brokers, with their lag.')
    .action(list)
  withOutput(withConnection(command.command('describe')))
    .description('Show the position of a group in each partition, and the member that reads the partition.')
    .argument('<GROUP...>')
    .action(describe)
  withConnection(command.command('delete'))
    .description('Delete groups without members, with their committed offsets.')
    .argument('<GROUP...>')
    .action(remove)
  defineSeek(command.command('seek'))
}

async function list(flags: Flags): Promise<void> {
  const rows = await withRemote(flags, async remote => {
    const groups = await listedGroups(remote)
    const ends = await endsOf(
      remote,
      groups.flatMap(each => each.committed)
    )
    return groups.map(({ group, state, type, members, committed }) => {
      const lags = committed.flatMap(each => {
        const end = ends.get(keyOf(each))
        return end === undefined ? [] : [Math.max(0, end - each.offset)]
      })
      return { group, state, type, members, lag: lags.length === 0 ? null : lags.reduce((sum, lag) => sum + lag, 0) }
    })
  })
  if (flags.output === 'json') return printJson(rows)
  if (rows.length === 0 && flags.config !== undefined) return printLine('There are no groups that this user may see.')
  if (rows.length === 0)
    return printLine('There are no groups yet. Consumers create them: moldau consume TOPIC -g NAME')
  const cells = rows.map(each => [each.group, each.state, each.type, each.members, each.lag])
  printTable(['GROUP', 'STATE', 'TYPE', 'MEMBERS', 'LAG'], cells)
}

async function describe(names: readonly string[], flags: Flags): Promise<void> {
  const found = await withRemote(flags, async remote => {
    const described = []
    for (const name of names) {
      const info = await knownGroup(remote, name)
      described.push({ ...info, partitions: await describedPartitions(remote, info) })
    }
    return described
  })
  if (flags.output === 'json') return printJson(found)
  for (const [index, each] of found.entries()) {
    if (index > 0) printLine('')
    printGroup(each, Date.now())
  }
}

function printGroup(
  { group, state, protocol, members, partitions }: GroupInfo & { readonly partitions: readonly DescribedPartition[] },
  nowMs: TimestampMs
): void {
  const strategy = protocol === '' ? '' : `, ${protocol}`
  printLine(`${group}: ${state}, ${membersText(members.length)}${strategy}`)
  const nameOf = new Map(members.map(each => [each.memberId, each.instanceId ?? each.memberId]))
  const cells = partitions.map(({ topic, partition, committed, end, lag, nextTimestamp, memberId }) => {
    const behind = nextTimestamp === null ? null : ageText(nowMs - nextTimestamp)
    return [topic, partition, committed, end, lag, behind, nameOf.get(memberId ?? '')]
  })
  if (cells.length > 0) printTable(['TOPIC', 'PARTITION', 'COMMITTED', 'END', 'LAG', 'BEHIND', 'MEMBER'], cells)
  const idle = members.filter(each => each.partitions.length === 0).map(each => nameOf.get(each.memberId))
  if (idle.length > 0) printLine(`without partitions: ${idle.join(', ')}`)
}

export function membersText(count: number): string {
  return count === 1 ? '1 member' : `${count} members`
}

async function remove(names: readonly string[], flags: ConnectionFlags): Promise<void> {
  await withRemote(flags, async remote => {
    const groups: GroupInfo[] = []
    // All names are checked first, so that an unknown name is reported before anything is deleted.
    for (const name of names) groups.push(await knownGroup(remote, name))
    for (const { group, members } of groups) {
      const response = await remote.toCoordinator(group, deleteGroups, { groupsNames: [group] }, ({ results }) => {
        return results[0]?.errorCode ?? ErrorCode.NONE
      })
      const { errorCode = ErrorCode.NONE, errorMessage = null } = response.results[0] ?? {}
      if (errorCode === ErrorCode.NON_EMPTY_GROUP) {
        const them = members.length === 1 ? 'it' : 'them'
        // A seek makes all members join again. Until they have joined, the coordinator lists no members, so the message
        // contains no number.
        const count = members.length === 0 ? 'members' : membersText(members.length)
        const message = `group ${group} has ${count}; stop ${them} first, then delete the group`
        throw new MoldauError('ERR_REQUEST_FAILED', message)
      }
      if (errorCode !== ErrorCode.NONE) throw new ResponseError(errorCode, `group ${group}`, errorMessage, 'DELETE')
      printLine(`deleted ${group}`)
    }
  })
}
