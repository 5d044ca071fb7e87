// moldau group seek: resets a group's committed offsets to an offset or time, or shifts them by a number of records or
// a duration.
import type { Command } from 'commander'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import {
  executeSeek,
  type Move,
  parseShift,
  previewSeek,
  reportedMove,
  type Shift
} from '../../operations/group-seek.ts'
import { parseTopicChoice, type TopicChoice } from '../../operations/partitions/choice.ts'
import type { Place } from '../../operations/ranges.ts'
import type { GroupInfo } from '../../operations/requests/group-types.ts'
import { groupInfo, knownGroup } from '../../operations/requests/groups.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { note, printJson, printLine, printTable } from '../base/print.ts'
import { noteWarnings, PLACES_HELP, parsed, parsedList, parsePlaceOf } from '../base/record-flags.ts'

interface Flags extends ConnectionFlags, OutputFlags, ConfirmFlags {
  readonly discard?: boolean
  readonly to?: Place
  readonly by?: Shift
  readonly topic?: readonly TopicChoice[]
  readonly dryRun?: boolean
  readonly create?: boolean
  readonly queue?: boolean
}

const HELP = `
${PLACES_HELP}

A SHIFT is -100 or +100 (records), or -2h or +30m (time), from the committed
offset.

A running group continues from the new offsets within seconds; its members need
no restart. Only moldau can do this. On Apache Kafka, stop the members first.
The members of a share group must always be stopped first.

A queue that goes back to a time keeps its unfinished jobs from before that
time. One that skips to a time keeps only those that are not yet due. Each seek
counts the unfinished jobs that it discards.

Examples:
  moldau group seek billing --to 2026-12-18T09:00
  moldau group seek billing --by -2h --topic orders:1 --dry-run
  moldau group seek reports --create --topic orders --to 1d`

export function defineSeek(command: Command): void {
  withOutput(withConnection(command))
    .description('Reset the offsets of a group, even while its members are running.')
    .argument('<GROUP>')
    .option('--to <PLACE>', 'the offset or time of the next record to read', parsePlaceOf('--to'))
    .option('--by <SHIFT>', 'move from the committed offsets: -100, -2h', parsed('--by', parseShift))
    .option(
      '--topic <TOPIC>',
      'only this topic, or orders:1 for a partition; may be repeated',
      parsedList('--topic', parseTopicChoice)
    )
    .option('--create', 'create the group if it does not exist, so that its first members start there')
    .option('--queue', 'with --create: the group is a queue (share group)')
    .option('--discard', 'for a queue: discard all unfinished jobs before the time')
    .option('--dry-run', 'only show what would change')
    .addOption(yesOption())
    .addHelpText('after', HELP)
    .action(seek)
}

async function seek(name: string, flags: Flags, command: Command): Promise<void> {
  const { to, by, output, dryRun = false } = flags
  if ((to === undefined) === (by === undefined)) {
    command.error('error: say where: either --to PLACE or --by SHIFT, such as --to start or --by -2h')
  }
  if (flags.create && (to === undefined || flags.topic === undefined)) {
    command.error('error: --create needs --topic and --to, such as --topic orders --to start')
  }
  if (flags.queue && !flags.create) command.error('error: --queue is only for a new group; add --create')
  await withRemote(flags, async remote => {
    const info = await groupToMove(remote, name, flags)
    const plan = await previewSeek(remote, info, { ...flags, onWarnings: noteWarnings })
    if (output === 'table') printMoves(plan.moves)
    if (!dryRun && plan.moves.some(each => each.earlierJobs === 'discarded'))
      await confirm(flags, () => ({ lines: [], question: 'Discard these jobs?' }))
    const { moves } = dryRun ? plan : await executeSeek(remote, flags, plan)
    if (output === 'json') return printJson({ group: name, isChanged: !dryRun, partitions: moves.map(reportedMove) })
    if (dryRun) return note('nothing was changed')
    const partitions = moves.length === 1 ? '1 partition' : `${moves.length} partitions`
    const verb = info.state === 'Dead' ? `created ${name} with offsets` : `moved ${name}`
    printLine(`${verb} in ${partitions}; ${readersText(info.members.length)}`)
  })
}

/** A group is created only on request, because a misspelt name would otherwise look like a success. */
async function groupToMove(remote: Remote, name: string, { create, queue, to }: Flags): Promise<GroupInfo> {
  if (!create) {
    if (to === undefined) return await knownGroup(remote, name)
    return await knownGroup(remote, name, '').catch(error => {
      if (!isFailure(error, 'ERR_UNKNOWN_NAME')) throw error
      throw new MoldauError(error.code, `${error.message} (--create gives a new group its first position)`)
    })
  }
  const info = await groupInfo(remote, name)
  if (info.state === 'Dead') return queue ? { ...info, type: 'share' } : info
  if (!queue || info.type === 'share') return info
  throw new MoldauError('ERR_REQUEST_FAILED', `group ${name} exists and is not a queue, but a ${info.type} group`)
}

function printMoves(moves: readonly Move[]): void {
  const cells = moves.map(({ topic, partition, from, to, skipped, earlierJobs }) => {
    if (earlierJobs === 'kept' && skipped > 0) return [topic, partition, from, to, 'earlier jobs kept']
    const text = skipped < 0 ? `${-skipped} again` : `${skipped} skipped`
    return [topic, partition, from, to, skipped === 0 ? null : text]
  })
  printTable(['TOPIC', 'PARTITION', 'NOW', 'THEN', 'RECORDS'], cells)
}

function readersText(members: number): string {
  if (members === 0) return 'its next members will start there'
  return members === 1 ? 'its running member continues there' : `its ${members} running members continue there`
}
