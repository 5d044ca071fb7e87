// The invariants of the quorum. The checks can see the messages, the state and the disks of all nodes.

import assert from 'node:assert/strict'
import { findVoter, type Voter } from '../../../replication/quorum/voters.ts'
import type { QuorumNode } from './node.ts'

export interface Entry {
  readonly epoch: number
  readonly value: string
  readonly voters?: readonly Voter[] | undefined
}

export class Invariants {
  readonly #leaders = new Map<number, number>()
  readonly #votes = new Map<string, number>()
  /** All records that any node has reported as committed, in order. */
  readonly committed: (Entry & { readonly committedIn: number })[] = []
  readonly #nodes: () => readonly QuorumNode[]

  constructor(nodes: () => readonly QuorumNode[]) {
    this.#nodes = nodes
  }

  /** Checks that an epoch has only one leader, and that a new leader has all records that were committed in earlier
   *  epochs. (If a node with a slow disk learns late that it was elected, later epochs may already have committed more
   *  records.) */
  leads(node: QuorumNode, epoch: number): void {
    const other = this.#leaders.get(epoch)
    assert(other === undefined, `node ${node.id} leads epoch ${epoch}, which already had leader ${other}`)
    this.#leaders.set(epoch, node.id)
    this.committed.forEach((entry, offset) => {
      const isHeld = node.disk.log[offset]?.value === entry.value
      assert(
        isHeld || entry.committedIn >= epoch,
        `node ${node.id} leads epoch ${epoch} without the committed record ${offset}`
      )
    })
  }

  /** Checks that a node votes for only one candidate in an epoch, even if it restarts. */
  votes({ id: voter, directoryId, hasList }: QuorumNode, epoch: number, candidate: number): void {
    const key = `${hasList ? voter : directoryId}@${epoch}`
    const before = this.#votes.get(key) ?? candidate
    assert(before === candidate, `node ${voter} voted for ${before} and for ${candidate} in epoch ${epoch}`)
    this.#votes.set(key, candidate)
  }

  /** Checks the invariants ConsistentCommittedData and MajorityReachedHighWatermark of Kafka's
   *  RaftEventSimulationTest. */
  commits(node: QuorumNode, to: number, isLeader: boolean): void {
    const { log, syncedEndOffset } = node.disk
    assert(to <= log.length, `node ${node.id} has a high watermark of ${to}, but only ${log.length} records`)
    if (!isLeader) assert(to <= syncedEndOffset, `node ${node.id} has applied unsynced records`)
    for (let offset = node.checked; offset < to; offset++) {
      const entry = log[offset]!
      const known = this.committed[offset]
      if (known === undefined) this.committed.push({ ...entry, committedIn: node.quorum.epoch })
      else
        assert(
          known.value === entry.value,
          `committed record ${offset} is ${known.value} on one node and ${entry.value} on another`
        )
    }
    node.checked = to
    if (!isLeader) return
    // A voter with a wiped disk also counts as a holder of the record. The voter may have had the record, and it does
    // not vote until it has fetched all committed records again.
    const voters = log.findLast(entry => entry.voters)?.voters ?? node.quorum.voterSet.voters
    const holders = voters.filter(({ nodeId }) => {
      const { disk, directoryId, isWiped } = this.#nodes()[nodeId - 1]!
      const isHeld = disk.syncedEndOffset >= to && disk.log[to - 1]?.value === log[to - 1]?.value
      return isHeld || isWiped || !findVoter(voters, { nodeId, directoryId })
    })
    assert(holders.length > voters.length / 2, `only ${holders.length} voters have the committed record ${to - 1}`)
  }

  /** Checks Kafka's invariants MonotonicEpoch and MonotonicHighWatermark: neither value of a node decreases. */
  steps(node: QuorumNode): void {
    const { quorum, seen } = node
    assert(quorum.epoch >= seen.epoch, `the epoch of node ${node.id} decreased from ${seen.epoch} to ${quorum.epoch}`)
    assert(quorum.highWatermark >= seen.highWatermark, `the high watermark of node ${node.id} decreased`)
    seen.epoch = quorum.epoch
    seen.highWatermark = quorum.highWatermark
  }
}
