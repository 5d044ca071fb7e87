// moldau store: checks the object store against the cluster, takes a cut, and claims the store again.
import type { Command } from 'commander'
import type { TakenCut, UncoveredTopic, VerifyReport } from '../../../broker/backup/reports.ts'
import { ageText, bytesText, plural } from '../../admin/quantities.ts'
import { storeJob } from '../../admin/store/jobs.ts'
import { uncoveredLines } from '../../admin/store/uncovered.ts'
import { verify } from '../../admin/store/verify.ts'
import { timeText } from '../../records/record-format.ts'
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
import { watched } from './watch.ts'

interface Flags extends ConnectionFlags, OutputFlags {
  readonly readAll?: boolean
}

const HELP = `
Checks that the store belongs to this cluster, that every object exists with its
size, and that the backup is recent. This reads one index for each segment.
Exits with 1 if there is a problem. Leftovers are no problem.`

const BACKUP_HELP = `
A cut is a state of the whole cluster in which each transaction is whole or
absent. The brokers take one every moldau.remote.backup.interval.ms anyway.`

const CLAIM_HELP = `
For a cluster that has stopped writing to its store: after a mistaken restore
with --take-over, or after a start on older disks. The other cluster stops
writing there, and its backup is deleted when the history has passed.`

export function define(command: Command): void {
  withOutput(withConnection(command.command('verify')))
    .description('Check the object store against the cluster.')
    .option('--read-all', 'also read all records, and compare their checksums')
    .addHelpText('after', HELP)
    .action(run)
  withOutput(withConnection(command.command('backup')))
    .description('Take a cut now, and wait until the store has it.')
    .option('--full', 'also replace damaged objects; this reads all that is not tiered')
    .addHelpText('after', BACKUP_HELP)
    .action(backUp)
  withOutput(withConnection(command.command('claim')))
    .description("Make the store this cluster's again.")
    .option('--accept-losses', 'go on although objects of tiered topics are missing')
    .addOption(yesOption())
    .addHelpText('after', CLAIM_HELP)
    .action(claim)
}

async function backUp(flags: Flags & { readonly full?: boolean }): Promise<void> {
  const request = { action: 'backup', isFull: flags.full ?? false } as const
  const cut = await withRemote(flags, remote =>
    watched(null, watch => storeJob<TakenCut & { uncovered: UncoveredTopic[] }>(remote, request, watch))
  )
  if (flags.output === 'json') return printJson(cut)
  for (const line of uncoveredLines(cut.uncovered)) printLine(printable(line))
  printLine(`the store has a whole cut of ${timeText(cut.takenMs)}`)
}

async function claim(flags: Flags & ConfirmFlags & { readonly acceptLosses?: boolean }): Promise<void> {
  const result = await withRemote(flags, async remote => {
    await confirm(flags, () => ({
      lines: [
        'what another cluster, or a later state of this one, has saved there is deleted after moldau.remote.backup.history.ms'
      ],
      question: `Claim the store for ${clusterText(remote, flags)}?`
    }))
    const request = { action: 'claim', acceptsLosses: flags.acceptLosses ?? false } as const
    return await watched(null, watch => storeJob<{ isChanged: boolean }>(remote, request, watch))
  })
  if (flags.output === 'json') printJson(result)
  else
    printLine(
      result.isChanged
        ? "the store is this cluster's again"
        : "the store is this cluster's already; nothing was changed"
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
  cuts,
  uncovered = [],
  leftovers,
  problems,
  moreProblems
}: VerifyReport): void {
  printLine(`${store}: ${plural(segments, 'segment')} of ${plural(partitions, 'partition')}, ${bytesText(sizeInBytes)}`)
  printLine(backedUpMs === null ? 'there is no backup' : `the backup is ${ageText(Date.now() - backedUpMs)} old`)
  if (cuts)
    printLine(
      `the newest whole cut is ${ageText(Date.now() - cuts.newestMs)} old, and the history begins at ${timeText(cuts.oldestMs)}`
    )
  else if (!problems.some(each => each.kind === 'owner')) printLine('there is no whole cut')
  for (const line of uncoveredLines(uncovered)) printLine(printable(line))
  if (leftovers.objects > 0)
    printLine(
      `${plural(leftovers.objects, 'leftover')} with ${bytesText(leftovers.sizeInBytes)}: of earlier cuts, deleted topics or failed uploads`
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
