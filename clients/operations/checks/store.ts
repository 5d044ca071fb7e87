// Checks the object store by what the brokers have reported in the survey.

import { listed } from '../../../protocol/listing.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { ageText, bytesText, plural } from '../quantities.ts'
import { uncoveredText } from '../store/uncovered.ts'
import type { Finding } from './finding.ts'
import type { Status } from './observations.ts'

type Store = Status['store'][number] & { readonly nodeId: BrokerId }

export function storeFindings(statuses: readonly Pick<Status, 'nodeId' | 'store'>[]): readonly Finding[] {
  const stores = statuses.flatMap(({ nodeId, store }) => store.map(each => ({ ...each, nodeId })))
  const [first] = stores
  if (first === undefined) return []
  const working = stores.filter(each => each.failure === null)
  const without = statuses.filter(each => each.store.length === 0)
  const findings = [
    ...outageFinding(stores.filter(each => each.failure !== null)),
    ...stores.flatMap(fillingFinding),
    ...uploadFinding(working.filter(each => each.failingPartitions > 0)),
    ...(without.length === 0 ? [] : [unnamedFinding(without, first)]),
    ...backupFindings(stores, working)
  ]
  if (findings.length > 0) return [...findings, ...coverageFindings(working)]
  const pendingBytes = stores.reduce((sum, each) => sum + each.pendingBytes, 0)
  const waiting = `${bytesText(pendingBytes)} not uploaded yet, for up to ${ageText(largest(stores, 'pendingMs').pendingMs)}`
  const state = stores.some(each => each.isBeingChecked) ? 'has not failed, but is slow to respond to a check' : 'works'
  return [
    { level: 'ok', text: `the object store ${first.place} ${state}${pendingBytes === 0 ? '' : `; ${waiting}`}` },
    ...coverageFindings(working)
  ]
}

function coverageFindings(working: readonly Store[]): Finding[] {
  const all = working.flatMap(each => each.coverage)
  const ages = all.map(each => each.snapshotAgeMs).filter(ms => ms >= 0)
  const findings = (all[0]?.uncovered ?? []).map((each): Finding => {
    const advice =
      'moldau config set broker moldau.remote.backup.enable=true covers all topics; false for a topic excludes it'
    return each.reason === 'earlier-scope'
      ? { level: 'warning', text: uncoveredText(each), advice }
      : { level: 'ok', text: uncoveredText(each) }
  })
  const failure = all.find(each => each.deletionFailure !== null)?.deletionFailure
  if (failure)
    findings.push({
      level: 'warning',
      text: `old snapshots or deleted topics stay in the object store: ${failure}`,
      advice: 'see the log of the broker'
    })
  const isLate = working.some(each => each.isBackupLate)
  if (ages.length > 0)
    findings.push({
      level: isLate ? 'warning' : 'ok',
      text: `the newest complete snapshot of the backup is ${ageText(Math.min(...ages))} old`
    })
  return findings
}

/** Consumers of old records fail now, but only if the cluster has tiered topics. A refusal does not pass by itself. */
function outageFinding(failed: readonly Store[]): Finding[] {
  if (failed.length === 0) return []
  const { failure, failedMs } = largest(failed, 'failedMs')
  const isUsed = failed.some(each => each.tieredReplicas > 0)
  const isRefused = failed.some(each => each.coverage[0]?.isRefused)
  const remedy = isRefused
    ? 'give each cluster a store of its own (docs/reference/backup-and-undelete.md)'
    : 'repair the object store, or correct moldau.remote.store and its keys'
  const since = `the object store has been unusable for ${ageText(failedMs)} on ${brokersText(failed)}`
  const room = 'until then no record leaves the disks before its retention.ms, so enlarge them if the time is short'
  return [
    {
      level: isUsed || isRefused ? 'problem' : 'warning',
      text: isUsed ? `${since}, and ${disksText(failed)}: ${failure}` : `${since}: ${failure}`,
      advice: `${remedy}${isUsed ? `; ${room}` : ''}`
    }
  ]
}

function fillingFinding({ nodeId, coverage: [coverage] }: Store): Finding[] {
  if (!coverage?.fillingFailure) return []
  const text = `broker ${nodeId} cannot fill a partition from the object store, and does not serve it: ${coverage.fillingFailure}`
  return [{ level: 'problem', text, advice: "its log events 'leadership-delayed' name all such partitions" }]
}

function uploadFinding(failing: readonly Store[]): Finding[] {
  if (failing.length === 0) return []
  const partitions = plural(
    failing.reduce((sum, each) => sum + each.failingPartitions, 0),
    'partition'
  )
  const text = `the uploads or deletions of ${partitions} fail, and ${disksText(failing)}: ${failing[0]!.uploadFailure}`
  return [
    {
      level: 'warning',
      text,
      advice: 'moldau topic describe names the partitions; moldau store verify checks their objects'
    }
  ]
}

function unnamedFinding(without: readonly { nodeId: BrokerId }[], { place }: Store): Finding {
  const text = `the object store ${place} is not configured on ${brokersText(without)}`
  return { level: 'warning', text, advice: 'set moldau.remote.store on all brokers' }
}

function backupFindings(stores: readonly Store[], working: readonly Store[]): Finding[] {
  if (stores.some(each => each.isRestoring)) {
    const text = 'a restore is not finished; until it is, nothing is backed up'
    return [{ level: 'warning', text, advice: 'if moldau restore is not running, run it again' }]
  }
  const late = working.filter(each => each.isBackupLate)
  if (late.length === 0) return []
  const { backupAgeMs, backupFailure } = largest(late, 'backupAgeMs')
  const text = `${brokersText(late)} completed no backup for ${ageText(backupAgeMs)}${backupFailure ? `: ${backupFailure}` : ''}`
  return [{ level: 'warning', text, advice: 'a restore would lack the changes since then; see the log of the broker' }]
}

function disksText(stores: readonly Store[]): string {
  const [soonest] = stores.filter(each => each.fullInMs >= 0).toSorted((a, b) => a.fullInMs - b.fullInMs)
  if (soonest === undefined) return 'at the current throughput the tiered topics will not fill any disk'
  const { nodeId, fullInMs, roomBytes } = soonest
  return (
    `at the current throughput the disk of broker ${nodeId} is full in ${ageText(fullInMs)} ` +
    `(${bytesText(roomBytes)} left)`
  )
}

function largest(stores: readonly Store[], key: 'pendingMs' | 'failedMs' | 'backupAgeMs'): Store {
  return stores.reduce((a, b) => (b[key] > a[key] ? b : a))
}

function brokersText(brokers: readonly { nodeId: BrokerId }[]): string {
  return `${brokers.length === 1 ? 'broker' : 'brokers'} ${listed(brokers.map(each => String(each.nodeId)))}`
}
