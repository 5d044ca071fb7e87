// Scenes in which a request of stock kafkajs is held up at a former leader while its application goes on elsewhere.
import type * as KafkaJs from 'kafkajs'
import { reassign, requestElections } from '../../../clients/operations/requests/reassignments.ts'
import { requestsOf } from '../../../clients/simulate/models/admin/balancer.ts'
import { committedBatchesOf, fetchCommitted } from '../../../clients/simulate/models/committed-reader.ts'
import { createOwnTopic } from '../../../clients/simulate/models/delivery.ts'
import { simulatedKafka } from '../../../clients/simulate/models/kafkajs/client.ts'
import { Courier } from '../../../clients/simulate/world/courier.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { simulatedRequire } from '../../../clients/simulate/world/simulated-require.ts'
import { CONSUMER_OFFSETS, TRANSACTION_STATE } from '../../../protocol/constants.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import { onStage, type Stage } from './half-broken-stories.ts'
import { atNextRequest } from './next-request.ts'

const TOPIC = 'states'
const LIMIT_MS = 60_000

/** One partition, which `former` leads at first. */
export class Scene {
  readonly stage: Stage
  readonly former: SimNode
  readonly next: SimNode
  readonly courier: Courier
  readonly #library: typeof KafkaJs

  static play<T>(story: (scene: Scene) => Promise<T>): Promise<T> {
    const settings = {
      'offsets.topic.num.partitions': 1,
      'transaction.state.log.num.partitions': 1,
      'group.initial.rebalance.delay.ms': 0
    }
    return onStage({ seed: 1, settings }, async stage => {
      const scene = new Scene(stage)
      await scene.finish(createOwnTopic(scene.courier, TOPIC, {}, 1))
      await scene.lead(scene.former)
      return await story(scene)
    })
  }

  private constructor(stage: Stage) {
    this.stage = stage
    this.former = stage.followers[0]!
    this.next = stage.followers[1]!
    this.courier = new Courier(stage.room, 'admin')
    this.#library = simulatedRequire('kafkajs', stage.room) as typeof KafkaJs
  }

  finish<T>(work: Promise<T>): Promise<T> {
    return this.stage.world.until(work, LIMIT_MS)
  }

  async run(ms: number): Promise<void> {
    await this.stage.world.run(ms)
  }

  async lead(leader: SimNode, topic = TOPIC): Promise<void> {
    const to = [leader, ...this.stage.othersThan(leader)].map(node => node.id)
    await this.finish(reassign(requestsOf(this.courier), [{ topic, partition: 0, to }]))
    await this.finish(requestElections(requestsOf(this.courier), 'preferred', [{ topic, partition: 0 }]))
    await this.run(200)
  }

  kafka(clientId: string, killed?: AbortSignal): KafkaJs.Kafka {
    const { room, controller } = this.stage
    const bootstrap = new Map([...room.bootstrap].filter(([nodeId]) => nodeId === controller.id))
    return simulatedKafka(this.#library, { ...room, bootstrap }, clientId, killed)
  }

  /** Starts an application, and returns when its first record is acknowledged. */
  async start(first: string, { acks = -1, idempotent = false } = {}) {
    const life = new AbortController()
    const producer = this.kafka(first, life.signal).producer({ idempotent, retry: { retries: 5 } })
    const send = (value: string) => producer.send({ topic: TOPIC, acks, messages: [{ value }] }).catch(() => null)
    await this.finish(producer.connect().then(() => send(first)))
    return { send, kill: () => life.abort() }
  }

  cut(from: readonly SimNode[], to: readonly SimNode[]): void {
    for (const sender of from) for (const { host } of to) this.stage.world.network.cut(sender.host, host)
  }

  async stored(): Promise<string> {
    const fetched = await this.finish(fetchCommitted(this.courier, { topic: TOPIC, partition: 0 }, 0, 100))
    return [...committedBatchesOf(fetched)]
      .filter(batch => batch.isDelivered)
      .flatMap(batch => [...batch.records].map(record => String(record.value)))
      .join(' ')
  }
}

async function frozen(scene: Scene, { acks = -1, hasMoved = false, isKilled = false, goesOn = true }): Promise<string> {
  const application = await scene.start('first', { acks })
  await scene.run(200)
  if (hasMoved) await scene.lead(scene.next)
  scene.former.pause()
  void application.send('old')
  await scene.run(hasMoved ? 100 : 3000)
  if (isKilled) application.kill()
  if (goesOn) await scene.start('new', { acks: 1 })
  scene.former.resume()
  // A producer that is alive would repeat a refused write after 240 ms.
  await scene.run(200)
  application.kill()
  await scene.run(1000)
  return await scene.stored()
}

/** Each returns the values in the log. */
export const OVERTAKEN = {
  'a leader freezes, and the application is restarted': scene => frozen(scene, { isKilled: true }),
  'a leader freezes, and the old connection stays open': scene => frozen(scene, {}),
  'a leader freezes with a write with acks=0': scene => frozen(scene, { acks: 0, isKilled: true }),
  'a forwarder freezes for a moment': scene => frozen(scene, { hasMoved: true, isKilled: true }),
  'a leader that is cut off acknowledges a write with acks=1': async scene => {
    const application = await scene.start('first', { acks: 1 })
    await scene.run(200)
    scene.cut([scene.former], scene.stage.othersThan(scene.former))
    await scene.run(600)
    await scene.finish(application.send('old'))
    await scene.run(3000)
    await scene.start('new')
    scene.stage.world.network.healAll()
    await scene.run(6000)
    return await scene.stored()
  },
  'a forwarded write is delayed in the network': async scene => {
    const application = await scene.start('first')
    await scene.lead(scene.next)
    scene.stage.world.network.delay(scene.former.host, scene.next.host, 300)
    void application.send('old')
    await scene.run(750)
    application.kill()
    await scene.start('new')
    await scene.run(2000)
    return await scene.stored()
  }
} satisfies Record<string, (scene: Scene) => Promise<string>>

export const awaitedWrite = (scene: Scene): Promise<string> => frozen(scene, { goesOn: false })

/** Offset 1 is committed through a frozen former coordinator, and then offset 2. Returns the group's offset. */
export async function lateCommit(scene: Scene): Promise<string | undefined> {
  const admin = scene.kafka('admin').admin()
  const committed = () => scene.finish(admin.fetchOffsets({ groupId: TOPIC, topics: [TOPIC] }))
  const commit = ({ id }: SimNode, committedOffset: number) => {
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset }] }]
    return new Courier(scene.stage.room, 'consumer').ask(id, offsetCommit, 5, { groupId: TOPIC, topics }, LIMIT_MS)
  }
  await scene.finish(admin.connect())
  await committed()
  await scene.lead(scene.next, CONSUMER_OFFSETS)
  scene.former.pause()
  const late = commit(scene.former, 1)
  await scene.run(4000)
  await scene.finish(commit(scene.next, 2))
  scene.former.resume()
  await scene.finish(late)
  return (await committed())[0]?.partitions[0]?.offset
}

/** When the leader freezes. In the second case, the forwarder waits for a reading of the leader's clock. */
export const FREEZES = {
  'with the batch in its socket': async ({ next }) => {
    void atNextRequest(next, { api: produce, from: 'first' }, () => next.pause())
  },
  'before the send': async scene => {
    scene.next.pause()
    await scene.run(1400)
  }
} satisfies Record<string, (scene: Scene) => Promise<void>>

/** A write is forwarded to a frozen leader, which continues after the send has ended. The delay counts from the freeze. */
export async function forwardedToFrozen(scene: Scene, freeze: (scene: Scene) => Promise<void>) {
  const { world } = scene.stage
  const application = await scene.start('first')
  await scene.lead(scene.next)
  const fromMs = world.nowMs
  await freeze(scene)
  await scene.finish(application.send('second'))
  const delayMs = Math.round(world.nowMs - fromMs)
  scene.next.resume()
  await scene.run(2000)
  return { delayMs, stored: await scene.stored() }
}

/** The commit marker of a first transaction is held up on its way to a leader, which loses the partition and regains it.
 *  The marker arrives during a second transaction, which is aborted. Returns the committed values. */
export async function lateMarker(scene: Scene): Promise<string> {
  const producer = scene.kafka('producer').producer({ transactionalId: TOPIC, idempotent: true })
  const begin = async (value: string): Promise<KafkaJs.Transaction> => {
    const transaction = await producer.transaction()
    await transaction.send({ topic: TOPIC, messages: [{ value }] })
    return transaction
  }
  await scene.finish(producer.connect())
  const first = await scene.finish(begin('committed'))
  await scene.lead(scene.stage.controller, TRANSACTION_STATE)
  let deliver = (): void => {}
  const held = atNextRequest(scene.former, { api: writeTxnMarkers, from: 'markers' }, stream => {
    stream.pause()
    deliver = () => void stream.resume()
  })
  await scene.finish(Promise.all([held, first.commit()]))
  await scene.lead(scene.next)
  await scene.lead(scene.former)
  const second = await scene.finish(begin('aborted'))
  deliver()
  await scene.run(200)
  await scene.finish(second.abort())
  await scene.run(200)
  return await scene.stored()
}
