// Who a consumer is to its group, through all its restarts and calls of run(). Under a new id, it would wait for the
// session of its former self, and a static member that was replaced would fence its successor (KIP-345, KIP-1082).
import { createHash } from 'node:crypto'

export class Identity {
  /** The coordinator of a classic group gives the id, and it is empty until then. */
  memberId: string
  /** The last epoch in a group of KIP-848. It is 0 before the first join, and after a confirmed leave. */
  memberEpoch = 0
  /** The keys of the partitions that the consumer has had. */
  readonly everAssigned = new Set<string>()

  constructor(isIncremental: boolean) {
    this.memberId = isIncremental ? newMemberId() : ''
  }
}

let members = 0

/** In the form of Kafka's UUIDs. Its sources are those that the simulator controls, and a mock of one of them does not
 *  make two ids equal. */
function newMemberId(): string {
  const sources = [Math.random(), Math.random(), Date.now(), performance.now(), members++]
  return createHash('sha256').update(sources.join()).digest().toString('base64url', 0, 16)
}
