// moldau restore: gives an empty cluster what a lost one has left in its object store, or brings one topic back from
// the history.

import { type Command, Option } from 'commander'
import type {
  FinishedRestore,
  RestoreOptions,
  RestoreReport,
  TopicRestoreOptions
} from '../../../protocol/calls/store.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import { parseStoreUrl } from '../../../storage/store/address.ts'
import { ageText, plural } from '../../operations/quantities.ts'
import { timeText } from '../../operations/records/record-format.ts'
import { parsePlace } from '../../operations/requests/places.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { judgeRestore, withVerdict } from '../../operations/store/disk-demand.ts'
import { previewRestore, restore } from '../../operations/store/restore.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import {
  type ConnectionFlags,
  clusterText,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { interrupts } from '../base/interrupt.ts'
import { note, printable, printJson, printLine } from '../base/print.ts'
import { endWithoutChange, keepOrderOption, printPartitions, secondText } from './restore-output.ts'
import { restoreAndReplace, restoreAsNew } from './restore-topic.ts'
import { watched } from './watch.ts'

interface Flags extends ConnectionFlags, OutputFlags, ConfirmFlags {
  readonly from?: string
  readonly topic?: string
  readonly as?: string
  readonly at?: string
  readonly keepOrder?: boolean
  readonly replace?: boolean
  readonly ignoreSpace?: boolean
  readonly dropUntil?: string
  readonly allRecords?: boolean
  readonly dryRun?: boolean
  readonly takeOver?: boolean
  readonly keepExpired?: boolean
  readonly acceptLosses?: boolean
}

const HELP = `
The cluster must have no topics. Its brokers read the object store with their own
credentials. If URL is their moldau.remote.store, the cluster takes ownership of
it, and the old cluster stops writing there. If they use another object store,
the objects are copied to it, and URL is only read. To resume an interrupted
restore, run the command again.

With --topic, a running cluster restores one topic from its own backup history
as a new topic. With --replace, that topic takes the place of the existing one
while producers and consumers run, and gets the records written since.

Examples:
  moldau restore --from s3://bucket/prod --dry-run
  moldau restore --from file:///mnt/moldau --take-over
  moldau restore --topic prices --at 2h --as prices-before
  moldau restore --topic prices --at 2h --replace --drop-until 1h`

export function define(command: Command): void {
  withOutput(withConnection(command))
    .option('--from <URL>', 'the moldau.remote.store of the lost cluster')
    .addOption(
      new Option('--topic <NAME>', "restore only this topic, from this cluster's backup history").conflicts([
        'from',
        'takeOver',
        'allRecords'
      ])
    )
    .option('--as <NAME>', 'the name of the new topic; default: the original name')
    .option('--replace', 'take the place of the topic that has the name, and append its later records')
    .option('--drop-until <TIME>', 'with --replace: leave out the later records before a time, an age or now')
    .addOption(keepOrderOption())
    .option('--at <TIME>', 'use the newest backup snapshot up to a time (2026-12-18T09:00) or an age (2h)')
    .addOption(new Option('--all-records', 'also restore records uploaded after the newest snapshot').conflicts('at'))
    .option('--dry-run', 'only show what would be restored')
    .option('--take-over', 'take ownership of the object store even if the old cluster wrote to it recently')
    .option('--keep-expired', 'set retention.ms=-1 for topics that have expired records')
    .option('--accept-losses', 'continue even if objects are missing or corrupt')
    .option('--ignore-space', 'continue even if the records do not seem to fit on the disks')
    .addOption(yesOption())
    .addHelpText('after', HELP)
    .action(run)
}

async function run(flags: Flags): Promise<void> {
  const { from, takeOver = false, keepExpired = false, acceptLosses = false, dryRun = false } = flags
  const common = {
    keepsExpired: keepExpired,
    acceptsLosses: acceptLosses,
    atMs: flags.at === undefined ? undefined : parseTime('--at', flags.at)
  }
  if (flags.dropUntil !== undefined && !flags.replace)
    throw new MoldauError('ERR_USAGE', '--drop-until needs --replace')
  if (flags.keepOrder && !flags.replace) throw new MoldauError('ERR_USAGE', '--keep-order needs --replace')
  if (flags.topic !== undefined)
    return await runForTopic(flags, { ...common, topic: flags.topic, as: flags.as ?? flags.topic })
  if (from === undefined)
    throw new MoldauError('ERR_USAGE', 'name a store with --from URL, or a topic with --topic NAME')
  if (flags.as !== undefined) throw new MoldauError('ERR_USAGE', '--as needs --topic')
  if (flags.replace) throw new MoldauError('ERR_USAGE', '--replace needs --topic')
  checkUrl(from)
  const options = { ...common, from, takesOver: takeOver, takesAllRecords: flags.allRecords }
  const isJson = flags.output === 'json'
  await withRemote(flags, async remote => {
    const found = await watched(null, watch => previewRestore(remote, options, watch))
    if (found.state === 'finished') return printFinished(found, isJson)
    const preview = withVerdict(found, await judgeRestore(remote, found.topics), flags.ignoreSpace)
    if (!isJson) printPreview(preview)
    if (dryRun || preview.refusals.length > 0) return endWithoutChange(preview, isJson)
    const lines = preview.mode === 'take-over' ? [`no other cluster can write to ${preview.from} afterwards`] : []
    await confirm(flags, () => ({
      lines,
      question: `Restore ${plural(preview.topics.length, 'topic')} into ${clusterText(remote, flags)}?`
    }))
    const report = await carryOut(remote, options)
    if (report.state === 'finished') return printFinished(report, isJson)
    if (isJson) return printJson({ isChanged: true, ...report, state: 'finished' })
    const shown = new Set([...preview.notes, ...preview.losses])
    for (const line of [...report.notes, ...report.losses]) if (!shown.has(line)) printLine(printable(line))
    printLine(`restored ${contentsText(report)}`)
  })
}

async function runForTopic(flags: Flags, options: TopicRestoreOptions): Promise<void> {
  if (!flags.replace) return await withRemote(flags, remote => restoreAsNew(remote, flags, options))
  const { topic, as, at, dropUntil } = flags
  const given = Object.entries({ topic, as, at, 'drop-until': dropUntil }).filter(([, value]) => value !== undefined)
  const command = `restore ${given.map(([name, value]) => `--${name} ${value}`).join(' ')} --replace`
  const dropsUntil =
    dropUntil === undefined ? null : ({ kind: 'time', timestamp: parseTime('--drop-until', dropUntil) } as const)
  await withRemote(flags, remote =>
    restoreAndReplace(remote, flags, { ...options, command, dropsUntil, keepsOrder: flags.keepOrder })
  )
}

function parseTime(flag: string, text: string): TimestampMs {
  const refusal = new MoldauError(
    'ERR_USAGE',
    `${flag} needs a time (2026-12-18T09:00), an age (2h) or now, not '${text}'`
  )
  if (text === 'now') return Number.MAX_SAFE_INTEGER
  const place = /^\d/.test(text) ? parsePlace(text) : null
  if (place?.kind !== 'time') throw refusal
  return place.timestamp
}

function checkUrl(url: string): void {
  try {
    if (url.trim() === '') throw new MoldauError('ERR_USAGE', 'it is empty')
    parseStoreUrl(url)
  } catch (error) {
    if (!isFailure(error)) throw error
    throw new MoldauError('ERR_USAGE', `--from needs s3://BUCKET/PREFIX or file:///DIRECTORY: ${error.message}`)
  }
}

async function carryOut(remote: Remote, options: RestoreOptions): Promise<RestoreReport | FinishedRestore> {
  const interrupt = interrupts()
  try {
    return await watched(interrupt.signal, watch => restore(remote, options, watch))
  } catch (error) {
    note('the restore is not finished; repeat the command to continue')
    if (interrupt.exitCode !== null) process.exit(interrupt.exitCode)
    throw error
  }
}

function printFinished(finished: FinishedRestore, isJson: boolean): void {
  if (isJson) printJson({ isChanged: false, ...finished })
  else
    printLine(
      `this cluster was restored from ${finished.from} at ${secondText(finished.finishedMs)}; nothing was changed`
    )
}

function printPreview(report: RestoreReport): void {
  const { clusterId, backedUpMs, topics, groups } = report
  printLine(
    `backup of cluster ${printable(clusterId)} from ${timeText(backedUpMs)}, ${ageText(Date.now() - backedUpMs)} ago: ${contentsText(report)}`
  )
  printPartitions(topics)
  const lowered = groups.filter(group => group.offsets.some(each => each.isLowered))
  if (lowered.length > 0)
    printLine(`the offsets of ${plural(lowered.length, 'group')} are lowered to the records that exist`)
  for (const line of [...report.notes, ...report.losses]) printLine(printable(line))
}

function contentsText({ topics, groups, users, acls, quotas }: RestoreReport): string {
  const counts = { topic: topics.length, group: groups.length, user: users, ACL: acls, quota: quotas }
  return Object.entries(counts)
    .map(([noun, count]) => plural(count, noun))
    .join(', ')
}
