// The examination of a cluster behind `moldau doctor`, `moldau cluster` and the console's overview: first the causes
// that a survey shows, then the checks that need more requests.

import { isFailure, type MoldauError } from '../../../protocol/failure.ts'
import { isDenied } from '../requests/denied.ts'
import type { Remote } from '../requests/remote.ts'
import { addressFindings } from './addresses.ts'
import { causesOf } from './causes.ts'
import { checkCertificates } from './certificates.ts'
import { clockFindings } from './clocks.ts'
import { type Nodes, nodesOf } from './conditions.ts'
import { damageFindings } from './damage.ts'
import { checkDisks } from './disks.ts'
import { type Finding, type NamedFinding, named, ordered, unchecked } from './finding.ts'
import { checkGroups } from './groups.ts'
import { checkMirrors } from './mirrors.ts'
import { checkMoves } from './moves.ts'
import { type Survey, statusesOf } from './observations.ts'
import { checkPartitions } from './partitions.ts'
import { checkPermissions } from './permissions.ts'
import { checkQueues } from './queues.ts'
import { redundancyFindings } from './redundancy.ts'
import { storeFindings } from './store.ts'
import { checkStuckGroups } from './stuck-groups.ts'
import { surveyOf } from './survey.ts'
import { checkTransactions } from './transactions.ts'
import {
  strayLogFindings,
  supersededLogFindings,
  truncatedRecordFindings,
  uncommittedTruncationFindings
} from './truncated-records.ts'
import { foundingFindings, voterFindings } from './voters.ts'

export interface Diagnosis extends Nodes {
  readonly survey: Survey
  readonly causes: readonly NamedFinding[]
}

type Check = (remote: Remote, diagnosis: Diagnosis) => Promise<readonly Finding[]> | readonly Finding[]

const CHECKS = {
  addresses: (_, found) => addressFindings(found.survey, found),
  certificates: (remote, { survey }) => checkCertificates(remote, survey),
  rights: checkPermissions,
  clocks: (_, { survey }) => clockFindings(survey),
  voters: (_, found) => [
    ...voterFindings(found.survey, found),
    ...redundancyFindings(found.survey),
    ...foundingFindings(statusesOf(found.survey))
  ],
  partitions: checkPartitions,
  moves: checkMoves,
  disks: checkDisks,
  damage: (_, { survey }) => [...damageFindings(statusesOf(survey)), ...strayLogFindings(statusesOf(survey))],
  elections: (_, { survey }) => [
    ...truncatedRecordFindings(statusesOf(survey)),
    ...supersededLogFindings(statusesOf(survey)),
    ...uncommittedTruncationFindings(statusesOf(survey))
  ],
  store: (_, { survey }) => storeFindings(statusesOf(survey)),
  mirrors: (remote, { survey }) => checkMirrors(remote, survey),
  groups: checkAllGroups,
  queues: (remote: Remote) => checkQueues(remote),
  transactions: checkTransactions
} satisfies Record<string, Check>

export type CheckName = keyof typeof CHECKS
const ALL_CHECKS = Object.keys(CHECKS) as readonly CheckName[]
/** These checks follow the leaders in the metadata. */
const NEED_CONTROLLER: readonly CheckName[] = ['groups', 'queues', 'transactions']

/** The two checks need different permissions, so one may fail without the other. */
async function checkAllGroups(remote: Remote, diagnosis: Diagnosis): Promise<readonly Finding[]> {
  const running = [checkStuckGroups, checkGroups].map(each => runCheck(remote, diagnosis, 'groups', each))
  const found = (await Promise.all(running)).flat()
  const failures = found.filter(each => each.isUnchecked || each.level === 'problem')
  const bad = found.filter(each => each.level !== 'ok' && failures.indexOf(each) < 1)
  return bad.length > 0 ? bad : found
}

export async function diagnose(remote: Remote, silenceMs?: number): Promise<Diagnosis> {
  const survey = await surveyOf(remote, silenceMs)
  const nodes = nodesOf(survey)
  return { ...nodes, survey, causes: causesOf(survey, nodes) }
}

/** The brokers to which requests would fail or hang. */
export function unusable({ nodes }: Nodes): readonly number[] {
  return nodes.filter(each => each.isBroker && (!each.isReachable || each.condition === 'cut off')).map(each => each.id)
}

export function isOutage(nodes: Nodes): boolean {
  return unusable(nodes).length > 0 || !nodes.hasController
}

/** Opens a client for reading figures. It asks a broker with current metadata, and in an outage it waits for nothing
 *  that is known to be missing. */
export async function readerFor(remote: Remote, nodes: Nodes, signal?: AbortSignal): Promise<Remote> {
  return await remote.another({
    addresses: [nodes.informed],
    without: unusable(nodes),
    ...(isOutage(nodes) && { apiTimeoutMs: 0 }),
    ...(signal && { signal })
  })
}

/** Runs checks side by side with a client from `readerFor`. Returns their findings without the causes. */
export async function runChecks(
  reader: Remote,
  diagnosis: Diagnosis,
  checks: readonly CheckName[]
): Promise<readonly NamedFinding[]> {
  const found = await Promise.all(checks.map(async check => named(check, await runCheck(reader, diagnosis, check))))
  return found.flat()
}

async function runCheck(
  reader: Remote,
  diagnosis: Diagnosis,
  check: CheckName,
  run: Check = CHECKS[check]
): Promise<readonly Finding[]> {
  if (!diagnosis.hasController && NEED_CONTROLLER.includes(check)) return [unchecked(check, 'there is no controller')]
  try {
    return await run(reader, diagnosis)
  } catch (error) {
    if (!isFailure(error)) throw error
    if (error.code === 'ERR_CLOSED') return [unchecked(check, 'that was interrupted')]
    if (isDenied(error)) return [{ ...unchecked(check, error.message), isDenied: true }]
    if (diagnosis.causes.length > 0) return [unchecked(check, reasonInOutage(error, diagnosis))]
    return [{ level: 'problem', text: `the check of ${check} failed: ${error.message}` }]
  }
}

/** A healthy leader withholds a response while it waits for a missing follower. If broker 2 is down, a timeout may
 *  therefore name broker 3. */
export function reasonInOutage(error: MoldauError, nodes: Nodes): string {
  const missing = unusable(nodes)
  if (error.code !== 'ERR_TIMEOUT' || missing.length === 0) return error.message
  return `requests wait for ${missing.length === 1 ? 'broker' : 'brokers'} ${missing.join(', ')}`
}

/** Returns the causes and the findings of all checks, the most urgent first. */
export async function examine(remote: Remote, silenceMs?: number): Promise<readonly NamedFinding[]> {
  const diagnosis = await diagnose(remote, silenceMs)
  const reader = await readerFor(remote, diagnosis)
  const checked = await reader.closingAfter(() => runChecks(reader, diagnosis, ALL_CHECKS))
  return ordered(diagnosis.causes, checked).map(({ about, ...finding }) => finding)
}
