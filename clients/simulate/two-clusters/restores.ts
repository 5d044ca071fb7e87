// Restores the target's back-up: single copies while the mirror runs, and the whole cluster after the promotion.
import { restoreTopic } from '../../../broker/features/backup/restore/one-topic.ts'
import { runRestore } from '../../../broker/features/backup/restore/restore.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { MirroredTopics, Topic } from '../checkers/mirrored-topics.ts'
import { RetainedSnapshots } from '../checkers/snapshots/retained-snapshots.ts'
import { BrokerJobs, JOB } from '../models/admin/broker-jobs.ts'
import { STORE_URL } from '../workloads/run-settings.ts'
import type { SimStore } from '../world/store.ts'
import type { SimulatedCluster } from '../world/world.ts'
import { Reader } from './reader.ts'
import { Side } from './side.ts'

const WHOLE = { acceptsLosses: false, keepsExpired: false }
/** The first snapshot that arrives may have been taken earlier. */
const SNAPSHOTS_AWAITED = 2
const LOOK_MS = 500

export class Restores {
  readonly jobs = new BrokerJobs()
  readonly snapshots: RetainedSnapshots
  readonly #target: Side
  readonly #copies: MirroredTopics
  #attempts = 0

  constructor(target: Side, store: SimStore, copies: MirroredTopics) {
    this.#target = target
    this.#copies = copies
    this.snapshots = new RetainedSnapshots(store.bucket.objects)
  }

  /** It may fail, since the store has faults, and no snapshot need have the topic yet. */
  async tryTopic(topic: Topic): Promise<void> {
    const { nodes, room } = this.#target
    const report = await this.jobs.persist(nodes, room, ({ backup }) =>
      restoreTopic(backup.parts, { ...WHOLE, topic, as: `${topic}.${++this.#attempts}` }, false, JOB).catch(
        ignoreFailure
      )
    )
    if (report === null) return
    const { name, partitions } = report.topic
    await new Reader(room, this.#copies, 'the target').checkRestored(topic, { name, end: partitions[0]!.endOffset })
  }

  /** The target is lost, and `empty` takes its place. All faults must have ended. */
  async replaceTarget(empty: SimulatedCluster, topics: readonly Topic[]): Promise<void> {
    const { nodes, room } = new Side(empty.nodes, empty.client('of-restored'))
    const wanted = this.snapshots.written.length + SNAPSHOTS_AWAITED
    while (this.snapshots.written.length < wanted) await pause(room.clock, LOOK_MS)
    for (const node of this.#target.nodes) node.kill()
    await Promise.all(nodes.map(each => each.start()))
    const options = { ...WHOLE, from: STORE_URL, takesOver: true }
    await this.jobs.persist(nodes, room, ({ backup }) => runRestore(backup.parts, 'topics', options, JOB))
    const reader = new Reader(room, this.#copies, 'the restored cluster')
    for (const topic of topics) await reader.checkPromoted(topic)
    for (const node of nodes) node.crash()
    await Promise.all(nodes.map(each => each.start()))
    for (const topic of topics) await reader.checkPromoted(topic)
  }
}
