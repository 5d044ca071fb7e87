// moldau group seek: resets a group's committed offsets to an offset or time, or shifts them by a number of records or
// a duration.
import type { Command } from 'commander'
import {
  applySeek,
  type Move,
  parseShift,
  parseTopicChoice,
  planSeek,
  type Shift,
  type TopicChoice
} from '../../admin/group-seek.ts'
import { knownGroup } from '../../remote/groups.ts'
import type { Place } from '../../remote/places.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { note, printJson, printLine, printTable } from '../base/print.ts'
import { PLACES_HELP, parsed, parsedList, parsePlaceOf } from '../base/record-flags.ts'

interface Flags extends ConnectionFlags, OutputFlags {
  readonly to?: Place
  readonly by?: Shift
  readonly topic?: readonly TopicChoice[]
  readonly dryRun?: boolean
}

const HELP = `
${PLACES_HELP}

A SHIFT is -100 or +100 (records), or -2h or +30m (time), from the committed
position.

A running group continues from the new position within seconds; its members need
no restart. Only moldau can do this. On Apache Kafka, stop the members first.
The members of a share group must always be stopped first.

Examples:
  moldau group seek billing --to 2026-12-18T09:00
  moldau group seek billing --by -2h --topic orders:1 --dry-run`

export function defineSeek(command: Command): void {
  withOutput(withConnection(command))
    .description('Reset the offsets of a group, even while its members are running.')
    .argument('<GROUP>')
    .option('--to <PLACE>', 'the next record to read', parsePlaceOf('--to'))
    .option('--by <SHIFT>', 'move from the committed position: -100, -2h', parsed('--by', parseShift))
    .option(
      '--topic <TOPIC>',
      'only this topic, or orders:1 for a partition; may be repeated',
      parsedList('--topic', parseTopicChoice)
    )
    .option('--dry-run', 'only show what would change')
    .addHelpText('after', HELP)
    .action(seek)
}

async function seek(name: string, flags: Flags, command: Command): Promise<void> {
  const { to, by, output, dryRun = false } = flags
  if ((to === undefined) === (by === undefined)) {
    command.error('error: say where: either --to PLACE or --by SHIFT, such as --to start or --by -2h')
  }
  await withRemote(flags, async remote => {
    const info = await knownGroup(remote, name)
    const moves = await planSeek(remote, info, flags)
    if (output === 'table') printMoves(moves)
    if (!dryRun) await applySeek(remote, info, moves)
    if (output === 'json') return printJson({ group: name, isChanged: !dryRun, partitions: moves })
    if (dryRun) return note('nothing was changed')
    const partitions = moves.length === 1 ? '1 partition' : `${moves.length} partitions`
    printLine(`moved ${name} in ${partitions}; ${readersText(info.members.length)}`)
  })
}

function printMoves(moves: readonly Move[]): void {
  const cells = moves.map(({ topic, partition, from, to }) => {
    const difference = from === null ? null : to - from
    const text = difference === null || difference === 0 ? null : difference < 0 ? 'again' : 'skipped'
    return [topic, partition, from, to, text === null ? null : `${Math.abs(difference ?? 0)} ${text}`]
  })
  printTable(['TOPIC', 'PARTITION', 'NOW', 'THEN', 'RECORDS'], cells)
}

function readersText(members: number): string {
  if (members === 0) return 'its next members will start there'
  return members === 1 ? 'its running member continues there' : `its ${members} running members continue there`
}
