// moldau topic trim: deletes the records before an offset or a time.

import type { Command } from 'commander'
import { parseTopicChoice, type TopicChoice } from '../../operations/partitions/choice.ts'
import { applyTrim, planTrim, type Trim, unreadBy } from '../../operations/partitions/trim.ts'
import type { Place } from '../../operations/ranges.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { discardedEndOf, discardWarnings } from '../../operations/unfinished-jobs.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import {
  type ConnectionFlags,
  clusterText,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { note, printable, printJson, printLine, printTable } from '../base/print.ts'
import { recordsText } from '../base/progress.ts'
import { noteWarnings, PLACES_HELP, parsedList, parsePlaceOf } from '../base/record-flags.ts'

interface Flags extends ConnectionFlags, OutputFlags, ConfirmFlags {
  readonly before: Place
  readonly dryRun?: boolean
}

const HELP = `
${PLACES_HELP}

The record at PLACE is kept, and offsets do not change. Records are counted by
offsets, so transaction markers and gaps from compaction count too. The disk
space is freed when a whole segment lies before PLACE.

Examples:
  moldau topic trim orders --before 7d
  moldau topic trim orders:1 --before 4200
  moldau topic trim orders --before end`

export function defineTrim(command: Command): void {
  withOutput(withConnection(command))
    .description('Delete the oldest records of topics.')
    .argument('<TOPIC...>', 'a topic, or orders:1 for a partition', parsedList('TOPIC', parseTopicChoice))
    .requiredOption('--before <PLACE>', 'the offset or time of the first record to keep', parsePlaceOf('--before'))
    .option('--dry-run', 'only show what would be deleted')
    .addOption(yesOption())
    .addHelpText('after', HELP)
    .action(trim)
}

async function trim(choices: readonly TopicChoice[], flags: Flags): Promise<void> {
  const { before, output, dryRun = false } = flags
  await withRemote(flags, async remote => {
    const trims = await planTrim(remote, choices, before)
    const count = trims.reduce((sum, each) => sum + each.to - each.from, 0)
    if (output === 'table') {
      const cells = trims.map(({ topic, partition, from, to, end }) => [
        topic,
        partition,
        from,
        to,
        to - from,
        end - to
      ])
      printTable(['TOPIC', 'PARTITION', 'START', 'NEW START', 'DELETED', 'KEPT'], cells)
    }
    if (count > 0) noteWarnings(await discardWarnings(remote, discardedEndOf(trims)))
    if (!dryRun && count > 0) {
      const question = `Delete ${recordsText(count)} from ${clusterText(remote, flags)}?`
      await confirm(flags, async () => ({ lines: await unreadLines(remote, trims), question }))
      await applyTrim(remote, trims)
    }
    if (output === 'json') printJson({ isChanged: !dryRun && count > 0, partitions: trims })
    else if (dryRun) note([...(await unreadLines(remote, trims)), 'nothing was changed'].join('\n'))
    else printLine(count === 0 ? 'there are no records before that place' : `deleted ${recordsText(count)}`)
  })
}

async function unreadLines(remote: Remote, trims: readonly Trim[]): Promise<readonly string[]> {
  const unread = await unreadBy(remote, trims)
  return unread.map(({ group, records }) => `group ${printable(group)} has not read ${recordsText(records)} of these`)
}
