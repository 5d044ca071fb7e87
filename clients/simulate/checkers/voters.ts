// Checks the quorum, whose voters may change (KIP-853). Each node uses the newest voter set in its own log. Elections
// and commits need a majority of that set, and a change never allows two majorities without a common voter.
import type { LeaderEpoch, Offset } from '../../../protocol/types.ts'
import { demand } from '../world/violation.ts'
import type { Ledger } from './replicas/ledger.ts'
import type { Mirror } from './replicas/mirror.ts'
import { type Row, shown } from './replicas/rows.ts'
import { idOfVoter, isVoter, majorityOf, type VoterKey } from './replicas/voter-keys.ts'

/** The state of the quorum, as one node reports it. */
export interface QuorumView {
  readonly self: VoterKey
  /** The array keeps its identity until the voters change. */
  readonly voters: readonly VoterKey[]
  readonly epoch: LeaderEpoch
  readonly votedId: number
  /** If the node is the leader, the nodes whose votes it has counted. */
  readonly electedBy: readonly number[]
  readonly logEndOffset: Offset
}

export class Voters {
  readonly #ledger: Ledger
  readonly #views = new Map<number, QuorumView>()
  /** The nodes that have voted for a candidate. The keys have the form `epoch/candidate`. */
  readonly #votes = new Map<string, VoterKey[]>()
  /** The node that was elected in each epoch. */
  readonly #elected = new Map<LeaderEpoch, number>()
  /** The voter set of the node being checked, as it was before the current event. */
  #before: readonly VoterKey[] = []
  /** The newest committed voter set. */
  committed: readonly VoterKey[] = []
  changes = 0

  /** `ledger` is the ledger of the metadata log. */
  constructor(ledger: Ledger) {
    this.#ledger = ledger
  }

  /** Returns the node's voter key, with the directory id that the node had when it last ran. */
  keyOf(nodeId: number): VoterKey | undefined {
    return this.#views.get(nodeId)?.self
  }

  /** Called after each event of a node, before the checks. Returns true if the node's voters have changed. */
  see(nodeId: number, view: QuorumView): boolean {
    const old = this.#views.get(nodeId)
    this.#views.set(nodeId, view)
    this.#before = old?.voters ?? []
    if (view.electedBy.length > 0) this.#elected.set(view.epoch, nodeId)
    if (view.votedId >= 0 && (view.votedId !== old?.votedId || view.epoch !== old.epoch)) {
      const ballot = `${view.epoch}/${view.votedId}`
      this.#votes.set(ballot, [...(this.#votes.get(ballot) ?? []), view.self])
    }
    return view.voters !== this.#before
  }

  /** True if the node was elected in this epoch, even if it has resigned since. */
  wasElected(nodeId: number, epoch: LeaderEpoch): boolean {
    return this.#elected.get(epoch) === nodeId
  }

  checkElected(nodeId: number): void {
    const { epoch, voters, electedBy } = this.#viewOf(nodeId)
    const votes = this.#votes.get(`${epoch}/${nodeId}`)?.filter(key => electedBy.includes(idOfVoter(key))) ?? []
    demand(
      isMajority(voters, key => votes.some(node => isVoter(node, key))),
      'voter-majority',
      () => `node ${nodeId} leads in epoch ${epoch} with the votes of [${votes}], but the voters are [${voters}]`
    )
  }

  /** Checks that a majority of the voters has a committed batch. A majority of the previous voter set is accepted too,
   *  because a single event can commit a batch and then change the voters. */
  checkCommitted(leaderId: number, row: Row): void {
    const { voters } = this.#viewOf(leaderId)
    const holds = (key: VoterKey): boolean => {
      const mirror = this.#ledger.mirrors.get(idOfVoter(key)) as Mirror
      return isVoter(this.keyOf(idOfVoter(key)), key) ? mirror.holds(row) : mirror.hasLost(row)
    }
    demand(
      isMajority(voters, holds) || isMajority(this.#before, holds),
      'voter-majority',
      () => `node ${leaderId} has committed ${shown(row)}, which only [${voters.filter(holds)}] of [${voters}] have`
    )
    if (row.voters === undefined) return
    if (this.committed.length > 0 && !isSameSet(row.voters, this.committed)) this.changes++
    this.committed = row.voters
  }

  /** Checks that a node uses the newest voter set in its log. Skips the check while the log has unwritten batches. */
  checkLog(nodeId: number, mirror: Mirror): void {
    const { voters, logEndOffset } = this.#viewOf(nodeId)
    if (logEndOffset !== mirror.end) return
    const logged = this.#votersBefore(mirror, mirror.end)
    if (logged === undefined) return
    demand(
      isSameSet(voters, logged),
      'voter-set',
      () => `node ${nodeId} uses the voters [${voters}], but its log up to ${mirror.end} has [${logged}]`
    )
    const committed = this.#votersBefore(mirror, Math.min(mirror.end, this.#ledger.end)) ?? voters
    demand(
      majorityOf(voters.length) + majorityOf(committed.length) > new Set([...voters, ...committed]).size,
      'one-majority',
      () => `node ${nodeId} uses the voters [${voters}] while other nodes can still use [${committed}]`
    )
  }

  /** Returns the newest voter set below `offset`. Below the node's log start offset the ledger is searched instead,
   *  because those records are in a snapshot and therefore committed. */
  #votersBefore({ rows, end }: Mirror, offset: Offset): readonly VoterKey[] | undefined {
    const newest = (among: readonly Row[], upto: Offset): Row | undefined =>
      among.findLast(row => row.voters !== undefined && row.last < upto)
    return (newest(rows, offset) ?? newest(this.#ledger.rows, rows[0]?.base ?? end))?.voters
  }

  #viewOf(nodeId: number): QuorumView {
    return this.#views.get(nodeId) as QuorumView
  }
}

function isMajority(voters: readonly VoterKey[], counts: (key: VoterKey) => boolean): boolean {
  return voters.filter(counts).length >= majorityOf(voters.length)
}

function isSameSet(one: readonly VoterKey[], other: readonly VoterKey[]): boolean {
  return one.length === other.length && one.every(key => other.includes(key))
}
