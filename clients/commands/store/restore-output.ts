// The output that the commands share which bring topics back.

import { Option } from 'commander'
import type { RestoreReport } from '../../../protocol/calls/store.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { firstLines } from '../../../protocol/listing.ts'
import { bytesText, plural } from '../../operations/quantities.ts'
import { timeText } from '../../operations/records/record-format.ts'
import { type Effect, effectText } from '../../operations/replace/effects.ts'
import type { Replaced } from '../../operations/replace/replace.ts'
import { note, printable, printJson, printLine, printTable } from '../base/print.ts'

const EFFECTS_SHOWN = 200

export function keepOrderOption(): Option {
  return new Option('--keep-order', 'with --replace: a group that has missed records also repeats all later ones')
}

export function effectLines(effects: readonly Effect[]): string[] {
  const lines = firstLines(effects.map(effectText), EFFECTS_SHOWN).map(line => printable(line))
  return lines.length < effects.length ? [...lines, "'--dry-run -o json' lists all of them"] : lines
}

export function endWithoutChange(preview: Pick<RestoreReport, 'refusals'>, isJson: boolean): void {
  if (isJson) printJson({ isChanged: false, ...preview })
  if (preview.refusals.length > 0) throw new MoldauError('ERR_REQUEST_FAILED', preview.refusals.join('\n'))
  if (!isJson) note('nothing was changed')
}

export function printPartitions(topics: RestoreReport['topics']): void {
  const rows = topics.flatMap(({ name, source, partitions }) =>
    source === 'none'
      ? []
      : partitions.map(({ partition, startOffset, endOffset, sizeInBytes, newestRecordMs, expiredOffset }) => {
          const upTo = newestRecordMs === null ? null : secondText(newestRecordMs)
          return [
            name,
            partition,
            source,
            startOffset,
            endOffset,
            bytesText(sizeInBytes),
            upTo,
            expiredOffset - startOffset
          ]
        })
  )
  if (rows.length > 0)
    printTable(['TOPIC', 'PARTITION', 'KIND', 'START', 'END', 'SIZE', 'COVERED UP TO', 'EXPIRED'], rows)
}

/** Not for the time of a backup snapshot, which needs its milliseconds so that `--at` chooses the same one. */
export function secondText(ms: number): string {
  return timeText(ms).replace(/\.\d+Z$/, 'Z')
}

export function printReplaced({ appended, replacedId, notes }: Replaced): void {
  if (appended > 0) printLine(`appended ${plural(appended, 'record')} of the topic that had the name`)
  if (replacedId !== null) note(`the replaced topic is soft-deleted, with the id ${replacedId}`)
  for (const each of notes) note(printable(each))
}
