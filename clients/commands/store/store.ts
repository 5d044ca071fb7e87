// moldau store: checks the object store against the cluster, takes a snapshot, and claims the store again.
import type { Command } from 'commander'
import type { VerifyReport } from '../../../protocol/calls/store.ts'
import { ageText, bytesText, plural } from '../../operations/quantities.ts'
import { timeText } from '../../operations/records/record-format.ts'
import { takeSnapshot } from '../../operations/store/backup.ts'
import { storeJob } from '../../operations/store/jobs.ts'
import { uncoveredLines } from '../../operations/store/uncovered.ts'
import { verify } from '../../operations/store/verify.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import {
  type ConnectionFlags,
  clusterText,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { printable, printJson, printLine } from '../base/print.ts'
import { parsed } from '../base/record-flags.ts'
import { parseDuration } from '../base/waiting.ts'
import { watched } from './watch.ts'

interface Flags extends ConnectionFlags, OutputFlags {
  readonly readAll?: boolean
}

const HELP = `
Checks that the object store belongs to this cluster, that every object exists
with the expected size, and that the backup is recent. This reads one index for
each segment. Exits with 1 if there is a problem. Leftover objects do not count
as a problem.`

const BACKUP_HELP = `
A backup snapshot is a consistent state of the cluster: each transaction is
either complete or absent. The brokers also take a snapshot automatically every
moldau.remote.backup.interval.ms. The command fails if a step of the snapshot
stops making progress, and names that step.`

const CLAIM_HELP = `
Use this if a cluster has stopped writing to its object store, after a mistaken
restore with --take-over or after a start on outdated disks. The other cluster
stops writing there, and its backup is deleted after
moldau.remote.backup.history.ms.`

export function define(command: Command): void {
  withOutput(withConnection(command.command('verify')))
    .description('Check the object store against the cluster.')
    .option('--read-all', 'also read all records, and compare their checksums')
    .addHelpText('after', HELP)
    .action(run)
  withOutput(withConnection(command.command('backup')))
    .description('Take a backup snapshot now, and wait until it is in the object store.')
    .option('--full', 'also replace corrupt objects; this reads all data that is not tiered')
    .option(
      '--timeout <TIME>',
      'give up after this time, even if the upload makes progress',
      parsed('--timeout', parseDuration)
    )
    .addHelpText('after', BACKUP_HELP)
    .action(backUp)
  withOutput(withConnection(command.command('claim')))
    .description('Reclaim ownership of the object store for this cluster.')
    .option('--accept-losses', 'continue even if objects of tiered topics are missing')
    .addOption(yesOption())
    .addHelpText('after', CLAIM_HELP)
    .action(claim)
}

async function backUp(flags: Flags & { readonly full?: boolean; readonly timeout?: number }): Promise<void> {
  const options = { isFull: flags.full ?? false, timeoutMs: flags.timeout }
  const snapshot = await withRemote(flags, remote => watched(null, watch => takeSnapshot(remote, options, watch)))
  if (flags.output === 'json') return printJson(snapshot)
  for (const line of uncoveredLines(snapshot.uncovered)) printLine(printable(line))
  printLine(`the object store has a complete snapshot of ${timeText(snapshot.takenMs)}`)
}

async function claim(flags: Flags & ConfirmFlags & { readonly acceptLosses?: boolean }): Promise<void> {
  const result = await withRemote(flags, async remote => {
    await confirm(flags, () => ({
      lines: [
        'what another cluster, or a later state of this one, has saved there is deleted after moldau.remote.backup.history.ms'
      ],
      question: `Claim the object store for ${clusterText(remote, flags)}?`
    }))
    const request = { action: 'claim', acceptsLosses: flags.acceptLosses ?? false } as const
    return await watched(null, watch => storeJob(remote, request, watch))
  })
  if (flags.output === 'json') printJson(result)
  else
    printLine(
      result.isChanged
        ? 'this cluster owns the object store again'
        : 'this cluster already owns the object store; nothing was changed'
    )
}

async function run(flags: Flags): Promise<void> {
  const report = await withRemote(flags, remote =>
    watched(null, watch => verify(remote, flags.readAll ?? false, watch))
  )
  if (report.problems.length > 0) process.exitCode = 1
  if (flags.output === 'json') printJson({ isIntact: report.problems.length === 0, ...report })
  else printReport(report)
}

function printReport({
  store,
  partitions,
  segments,
  sizeInBytes,
  backedUpMs,
  cuts: snapshots,
  uncovered,
  leftovers,
  problems,
  moreProblems
}: VerifyReport): void {
  printLine(`${store}: ${plural(segments, 'segment')} of ${plural(partitions, 'partition')}, ${bytesText(sizeInBytes)}`)
  printLine(backedUpMs === null ? 'there is no backup' : `the backup is ${ageText(Date.now() - backedUpMs)} old`)
  if (snapshots)
    printLine(
      `the newest complete snapshot is ${ageText(Date.now() - snapshots.newestMs)} old, and the history begins at ${timeText(snapshots.oldestMs)}`
    )
  else if (!problems.some(each => each.kind === 'owner')) printLine('there is no complete snapshot')
  for (const line of uncoveredLines(uncovered)) printLine(printable(line))
  if (leftovers.objects > 0)
    printLine(
      `${plural(leftovers.objects, 'leftover')} with ${bytesText(leftovers.sizeInBytes)}: of earlier snapshots, deleted topics or failed uploads`
    )
  for (const { partition, message } of problems)
    printLine(printable(partition === null ? message : `${partition}: ${message}`))
  const count = problems.length + moreProblems
  printLine(
    count === 0
      ? 'no problems'
      : `${plural(count, 'problem')}${moreProblems > 0 ? `, of which ${problems.length} are shown` : ''}`
  )
}
