// moldau restore --topic: brings one topic back from the backup history of the running cluster.

import type { TopicRestoreOptions, TopicRestoreReport } from '../../../protocol/calls/store.ts'
import { listed } from '../../../protocol/listing.ts'
import { ageText, plural } from '../../operations/quantities.ts'
import { timeText } from '../../operations/records/record-format.ts'
import type { Effect } from '../../operations/replace/effects.ts'
import { forecast, unfinishedNote } from '../../operations/replace/forecast.ts'
import { Requests } from '../../operations/replace/requests.ts'
import {
  previewReplacement,
  type ReplacingOptions,
  recoveredIn,
  restoreInPlace,
  stagingOf
} from '../../operations/replace/restore.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { judgeRestore, withVerdict } from '../../operations/store/disk-demand.ts'
import { storeJob } from '../../operations/store/jobs.ts'
import { restoreTopic } from '../../operations/store/restore.ts'
import { type ConfirmFlags, confirm } from '../base/confirm.ts'
import { type ConnectionFlags, clusterText, type OutputFlags } from '../base/connection-flags.ts'
import { note, printable, printJson, printLine } from '../base/print.ts'
import { effectLines, endWithoutChange, printPartitions, printReplaced } from './restore-output.ts'
import { watched, watchedUntilSignal } from './watch.ts'

const GROUPS_SHOWN = 10

export interface TopicFlags extends ConnectionFlags, OutputFlags, ConfirmFlags {
  readonly dryRun?: boolean
  readonly ignoreSpace?: boolean
}

export async function restoreAsNew(remote: Remote, flags: TopicFlags, options: TopicRestoreOptions): Promise<void> {
  const { topic, as } = options
  const isJson = flags.output === 'json'
  const found = await previewOf(remote, options)
  const effects = await forecast(remote, {
    name: as,
    recovered: recoveredIn(found),
    groups: as === topic ? found.groups : [],
    bounds: []
  })
  const preview = withVerdict({ ...found, effects }, await judgeRestore(remote, [found.topic]), flags.ignoreSpace)
  if (!isJson) printPreview(topic, preview)
  if (flags.dryRun || preview.refusals.length > 0) return endWithoutChange(preview, isJson)
  await confirm(flags, () => ({ lines: [], question: `Create ${printable(as)} in ${clusterText(remote, flags)}?` }))
  const report = await watched(null, watch => restoreTopic(remote, { ...options, atMs: preview.cutMs }, watch))
  if (isJson) return printJson({ isChanged: true, ...report })
  const groups = as === topic ? report.groups.map(each => each.groupId) : []
  printLine(printable(`restored ${topic} as ${as}`))
  if (groups.length > 0)
    note(printable(`these groups continue at their offsets in the snapshot: ${listed(groups, GROUPS_SHOWN)}`))
  for (const line of report.notes) if (!preview.notes.includes(line)) note(printable(line))
}

export async function restoreAndReplace(remote: Remote, flags: TopicFlags, options: ReplacingOptions): Promise<void> {
  const { topic, as } = options
  const isJson = flags.output === 'json'
  const { staged } = await new Requests(remote, { name: as }).inspect()
  const preview = staged === null ? await replacementPreviewOf(remote, flags, options) : null
  if (preview === null) note(unfinishedNote(as))
  if (flags.dryRun || preview?.refusals.length) return endWithoutChange(preview ?? { refusals: [] }, isJson)
  await confirm(flags, () => ({ lines: [], question: `Replace ${as} in ${clusterText(remote, flags)}?` }))
  const atMs = preview?.cutMs ?? options.atMs
  const replaced = await watchedUntilSignal(watch => restoreInPlace(remote, { ...options, atMs }, watch))
  if (isJson)
    return printJson({
      isChanged: true,
      ...preview,
      ...replaced,
      notes: [...(preview?.notes ?? []), ...replaced.notes]
    })
  printLine(printable(`restored ${topic} as ${as}`))
  printReplaced(replaced)
}

async function replacementPreviewOf(remote: Remote, flags: TopicFlags, options: ReplacingOptions) {
  const found = await previewOf(remote, stagingOf(options))
  const { space, appends, drops, effects } = await previewReplacement(remote, options, found)
  const preview = withVerdict({ ...found, appends, drops, effects }, space, flags.ignoreSpace)
  if (flags.output === 'json') return preview
  printPreview(options.topic, preview)
  printLine(`later records in ${options.as}: ${plural(appends, 'offset')} to append, ${drops} to drop`)
  return preview
}

function previewOf(remote: Remote, options: TopicRestoreOptions): Promise<TopicRestoreReport> {
  return watched(null, watch => storeJob(remote, { action: 'preview-one-topic', ...options }, watch))
}

function printPreview(
  name: string,
  { cutMs, topic, notes, losses, effects }: TopicRestoreReport & { effects: readonly Effect[] }
): void {
  printLine(`${printable(name)} in the snapshot of ${timeText(cutMs)}, ${ageText(Date.now() - cutMs)} ago`)
  printPartitions([topic])
  for (const line of [...notes, ...losses, ...effectLines(effects)]) printLine(printable(line))
}
