// The assignor "uniform": members get equal numbers of partitions, as far as their subscriptions allow, and keep as
// many of their partitions as possible. The assignor first computes how many partitions each member gets (its quota),
// and then moves each partition at most once.
import { evenLoads } from '../assigned/even-loads.ts'
import type { Work } from '../assigned/target.ts'
import { type Assignee, type Cohort, NO_OWNER, type Pool, poolsOf, targetsOf } from './assignor.ts'
import type { Target } from './state.ts'

/**
 * The maximum number of balancing rounds, as in UniformHeterogeneousAssignmentBuilder.java. If all members have the
 * same subscription, one round is enough.
 */
const ROUNDS_MAX = 16

/** One member's share of the partitions of a pool. */
interface Share {
  readonly index: number
  /** The sum of the member's quotas in all pools. */
  readonly total: { load: number }
  held: number
  quota: number
  /**
   * How many partitions the member still has to give up from the topics visited so far, multiplied by `held` to avoid
   * fractions.
   */
  excess: number
}

export function* assignUniformly(cohorts: readonly Cohort[]): Work<Map<string, Target>> {
  const pools = yield* poolsOf(cohorts)
  const totals = new Map<Assignee, Share['total']>()
  const shares = new Map<Pool, Share[]>()
  for (const pool of pools) shares.set(pool, yield* keepPrevious(pool, totals))
  for (let round = 0, hasChanged = true; hasChanged && round < ROUNDS_MAX; round++) {
    hasChanged = false
    for (const [pool, ofPool] of shares) {
      if (balance(pool, ofPool)) hasChanged = pools.length > 1
      yield 5 * ofPool.length
    }
  }
  for (const [pool, ofPool] of shares) {
    if (ofPool.some(({ held, quota }) => held > quota)) yield* revokeExcess(pool, ofPool)
    yield* handOut(pool, ofPool)
  }
  return yield* targetsOf(cohorts, pools)
}

function* keepPrevious({ members, topics }: Pool, totals: Map<Assignee, Share['total']>): Work<Share[]> {
  const ownersOf = new Map(topics.map(({ topicId, owners }) => [topicId, owners]))
  const shares: Share[] = []
  for (const member of members) {
    const index = shares.length
    let held = 0
    for (const { topicId, partitions } of member.previous) {
      const owners = ownersOf.get(topicId)
      if (!owners) continue
      for (const partition of partitions) {
        if (owners[partition] !== NO_OWNER) continue
        owners[partition] = index
        held++
      }
    }
    const total = totals.get(member) ?? { load: 0 }
    totals.set(member, total)
    total.load += held
    shares.push({ index, total, held, quota: held, excess: 0 })
    yield 5 + held + member.previous.length
  }
  return shares
}

/** Sets the quotas of one pool so that the members' loads are as even as possible. Returns true if a quota changed. */
function balance({ topics }: Pool, shares: readonly Share[]): boolean {
  const elsewhere = ({ total, quota }: Share): number => total.load - quota
  const partitionCount = topics.reduce((sum, { owners }) => sum + owners.length, 0)
  let { level, extras } = evenLoads(shares.map(elsewhere), partitionCount)
  // Members that are already above the level get the extra partitions, so that fewer partitions move.
  const ordered = [
    ...shares.filter(each => each.total.load > level),
    ...shares.filter(each => each.total.load <= level)
  ]
  let hasChanged = false
  for (const share of ordered) {
    const room = level - elsewhere(share)
    const quota = room < 0 ? 0 : room + (extras-- > 0 ? 1 : 0)
    hasChanged ||= quota !== share.quota
    share.total.load += quota - share.quota
    share.quota = quota
  }
  return hasChanged
}

/**
 * Takes partitions from members that are above their quota. A member gives up the same fraction of each topic, not
 * whole topics. As in Kafka, the member keeps its lowest-numbered partitions.
 */
function* revokeExcess({ topics }: Pool, shares: readonly Share[]): Work<void> {
  for (const { owners } of topics) {
    for (const index of owners) {
      const share = index === NO_OWNER ? undefined : shares[index]
      if (share) share.excess += share.held - share.quota
    }
    for (let partition = owners.length - 1; partition >= 0; partition--) {
      const index = owners[partition]!
      const share = index === NO_OWNER ? undefined : shares[index]
      if (!share || share.excess < share.held) continue
      share.excess -= share.held
      owners[partition] = NO_OWNER
    }
    yield owners.length
  }
}

/** Gives the free partitions in turn to the members that are below their quota. */
function* handOut({ topics }: Pool, shares: readonly Share[]): Work<void> {
  const queue = shares.filter(({ held, quota }) => held < quota)
  let next = 0
  for (const { owners } of topics) {
    for (let partition = 0; partition < owners.length; partition++) {
      if (owners[partition] !== NO_OWNER) continue
      const share = queue[next++]!
      owners[partition] = share.index
      if (++share.held < share.quota) queue.push(share)
    }
    yield owners.length
  }
}
