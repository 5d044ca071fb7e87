// Reports the synced ends of a continued fetch session to the leader. One sync of the journal covers many partitions, so
// all that a turn of the event loop has synced share one request.
import type { BrokerId } from '../../../protocol/types.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Following } from '../partition/following.ts'
import type { LeaderLink } from './leader-link.ts'
import type { ReplicaSession, SessionMember } from './replica-session.ts'

/** A partition takes 32 bytes, and a leader accepts reports of up to 1 MiB. */
const PARTITIONS_IN_REPORT_MAX = 20_000

interface SyncedReportsOptions {
  readonly nodeId: BrokerId
  readonly brokerEpoch: () => number
  readonly clock: Clock
}

interface Member extends SessionMember {
  readonly following: Following
}

export class SyncedReports {
  readonly #o: SyncedReportsOptions
  readonly #session: ReplicaSession
  readonly #leader: LeaderLink
  #due = new Set<Member>()

  constructor(options: SyncedReportsOptions, session: ReplicaSession, leader: LeaderLink) {
    this.#o = options
    this.#session = session
    this.#leader = leader
  }

  /** Called when the partition may have synced more. */
  note(member: Member): void {
    if (!hasSyncedMore(member)) return
    if (this.#due.size === 0) this.#o.clock.endOfTurn(this.#send)
    this.#due.add(member)
  }

  /** A partition that has left the session tells its synced end by the fetch offset with which it returns. */
  readonly #send = (): void => {
    const due = [...this.#due].filter(hasSyncedMore)
    this.#due = new Set()
    while (due.length > 0 && this.#session.isContinued) this.#report(due.splice(0, PARTITIONS_IN_REPORT_MAX))
  }

  #report(due: readonly Member[]): void {
    for (const member of due) member.reportedOffset = member.following.syncedEndOffset
    this.#leader.report({
      sessionId: this.#session.id,
      replicaId: this.#o.nodeId,
      replicaEpoch: this.#o.brokerEpoch(),
      partitions: due.map(({ topicId, index, following, reportedOffset }) => ({
        topicId,
        partition: index,
        leaderEpoch: following.leaderEpoch,
        syncedEndOffset: reportedOffset
      }))
    })
  }
}

function hasSyncedMore({ sent, following, reportedOffset }: Member): boolean {
  return sent !== null && following.syncedEndOffset > reportedOffset
}
