// What `moldau apply` has to do for one list of its file. Planning only reads. A real run makes the changes of the plan,
// and a dry run checks and describes the same changes.
import { ErrorCode } from '../../../protocol/errors.ts'
import { isAllowedOnCluster } from '../requests/cluster-permissions.ts'
import { type Remote, ResponseError } from '../requests/remote.ts'

export interface Change {
  /** The lines of a dry run, each to follow the word "would". */
  readonly intended: readonly string[]
  /** The lines of a real run. */
  readonly done: readonly string[]
  /** The records that the change deletes. */
  readonly loss?: string
  /** Changes nothing, and rejects if `make` is known to fail. */
  check(): Promise<unknown>
  make(): Promise<unknown>
}

export interface Plan {
  readonly changes: readonly Change[]
  /** Differences from the file that stay. */
  readonly notes?: readonly string[]
  /** What the cluster still lacks after the changes. */
  readonly waitsFor?: string
}

export type Report = (line: string) => void

/** Returns what the cluster still lacks, or null. */
export async function runPlan(plan: Plan, report: Report, { dryRun = false } = {}): Promise<string | null> {
  for (const change of plan.changes) {
    await (dryRun ? change.check() : change.make())
    for (const line of dryRun ? change.intended.map(each => `would ${each}`) : change.done) report(line)
  }
  for (const line of plan.notes ?? []) report(line)
  return plan.waitsFor ?? null
}

/** The check for users, ACLs and nodes, whose requests have no validate-only form. */
export async function checkMayAlterCluster(remote: Remote, what: string): Promise<void> {
  if (await isAllowedOnCluster(remote, 'ALTER')) return
  throw new ResponseError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, what, null, 'ALTER')
}
