// One broker compares the store with the metadata, and every broker says how its part of the back-up is doing.
import { type BrokerReport, lateAfterMs, type VerifyReport } from '../../../protocol/calls/store.ts'
import { ageText } from '../quantities.ts'
import type { Remote } from '../requests/remote.ts'
import { brokerReports, storeJob, type Watch } from './jobs.ts'

export async function verify(remote: Remote, readsAll: boolean, watch?: Watch): Promise<VerifyReport> {
  const report = await storeJob(remote, { action: 'verify', readsAll }, watch)
  if (report.problems.some(each => each.kind === 'owner')) return report
  const reports = await brokerReports(remote)
  const ofBrokers = reports.flatMap(({ nodeId, report }) => {
    const trouble = troubleOf(report)
    return trouble === null ? [] : { kind: 'backup' as const, partition: null, message: `broker ${nodeId} ${trouble}` }
  })
  // A backup snapshot that equals the one before is not written again.
  const newestMs = Math.max(report.cuts?.newestMs ?? 0, ...reports.map(each => each.report?.backup?.cutMs ?? 0))
  return {
    ...report,
    cuts: report.cuts ? { ...report.cuts, newestMs } : null,
    problems: [...ofBrokers, ...report.problems]
  }
}

function troubleOf(report: BrokerReport | null): string | null {
  if (report === null) return 'does not respond, so the state of its backups is unknown'
  const { backup, nowMs } = report
  if (backup === null) return 'has no object store configured'
  if (backup.intervalMs < 0 || backup.isRestoring) return null
  const ageMs = nowMs - Math.max(backup.succeededMs, backup.sinceMs)
  if (ageMs <= lateAfterMs(backup.intervalMs)) return null
  return `has not completed a backup for ${ageText(ageMs)}${backup.failure === null ? '' : `: ${backup.failure}`}`
}
