// The scenes of half-broken-stories.ts as ordinary clients see them, which ask for metadata only after a failure.
import type * as KafkaJs from 'kafkajs'
import { simulatedKafka } from '../../../clients/simulate/models/kafkajs/client.ts'
import { Courier } from '../../../clients/simulate/world/courier.ts'
import { BROKER_PORT, CONTROLLER_PORT } from '../../../clients/simulate/world/layout.ts'
import type { SimNode } from '../../../clients/simulate/world/node.ts'
import { simulatedRequire } from '../../../clients/simulate/world/simulated-require.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { pause } from '../../../storage/files/pause.ts'
import { BREAKS, longestGapMs, onStage, type Stage, TOPIC } from './half-broken-stories.ts'

const SEND_EVERY_MS = 200
const REQUEST_MS = 30_000
const SETTINGS = { 'offsets.topic.num.partitions': 1, 'group.initial.rebalance.delay.ms': 0 }

export interface Scene {
  readonly seed: number
  readonly name: keyof typeof BREAKS
  /** Whether the broken node coordinates the group. */
  readonly isCoordinator: boolean
  /** How long the scene goes on after the fault has begun. */
  readonly seconds: number
  /** The node may connect to the others again after this time. */
  readonly healSeconds?: number
}

/** The longest times without progress. */
export interface Seen {
  /** A producer that behaves like Java's. */
  readonly producerMs: number
  readonly kafkajsProducerMs: number
  /** In the slowest partition. */
  readonly kafkajsConsumerMs: number
  /** Records that `send()` has confirmed, and that the handler has not got. */
  readonly lost: number
}

class Application {
  /** The times of the successes of each client. */
  readonly produced: number[] = []
  readonly sent: number[] = []
  readonly handled: number[][] = [[], [], []]
  readonly confirmed: string[] = []
  readonly values = new Set<string>()
  readonly #stage: Stage
  readonly #kafka: KafkaJs.Kafka

  constructor(stage: Stage) {
    this.#stage = stage
    this.#kafka = simulatedKafka(simulatedRequire('kafkajs', stage.room) as typeof KafkaJs, stage.room, 'application')
  }

  async consume(): Promise<void> {
    const consumer = this.#kafka.consumer({ groupId: TOPIC })
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message }) => {
        this.handled[partition]?.push(this.#stage.world.nowMs)
        this.values.add(String(message.value))
      }
    })
  }

  /** Each send has a record for each partition. */
  async send(): Promise<void> {
    const { world, room } = this.#stage
    const producer = this.#kafka.producer()
    await producer.connect()
    for (let count = 0; ; count++) {
      await pause(room.clock, SEND_EVERY_MS)
      const messages = this.handled.map((_, partition) => ({ partition, value: `${count} ${partition}` }))
      if ((await producer.send({ topic: TOPIC, messages }).catch(() => null)) === null) continue
      this.sent.push(world.nowMs)
      this.confirmed.push(...messages.map(each => each.value))
    }
  }

  async produce(index: number): Promise<void> {
    const { world, room } = this.#stage
    const courier = new Courier(room, 'producer')
    for (;;) {
      const records = buildBatch({ records: [{ timestamp: room.clock.nowMs(), key: null, value: null }] })
      const request = {
        acks: -1,
        timeoutMs: REQUEST_MS,
        topicData: [{ name: TOPIC, partitionData: [{ index, records }] }]
      }
      const answer = await courier.ask(courier.leaderOf(TOPIC, index)?.nodeId ?? -1, produce, 9, request, REQUEST_MS)
      const result = answer.kind === 'answered' ? answer.response.responses[0]?.partitionResponses[0] : undefined
      if (result?.errorCode === ErrorCode.NONE) this.produced.push(world.nowMs)
      else await courier.refresh()
      await pause(room.clock, SEND_EVERY_MS / 2)
    }
  }
}

export async function seenByApplication({ seed, name, isCoordinator, seconds, healSeconds }: Scene): Promise<Seen> {
  return await onStage({ seed, settings: SETTINGS }, async stage => {
    const { world } = stage
    const application = new Application(stage)
    await world.until(application.consume(), REQUEST_MS)
    const node = world.nodes.find(each => each.services?.groups.isCoordinatorOf(TOPIC) === isCoordinator) as SimNode
    void application.send()
    void application.produce(stage.partitions().findIndex(each => each.leader === node.id))
    await world.run(2000)
    const fromMs = world.nowMs
    BREAKS[name](stage, node, stage.othersThan(node)[seed % 2]!)
    const heal = (): void => stage.block(node, stage.othersThan(node), [BROKER_PORT, CONTROLLER_PORT], false)
    if (healSeconds !== undefined) world.agenda.after(healSeconds * 1e6, heal)
    await world.run((seconds - 6) * 1000)
    // These have had the time to arrive, even during one of the consumer's sleeps of 5 s.
    const confirmed = [...application.confirmed]
    await world.run(6000)
    const gapOf = (times: readonly number[]): number => longestGapMs(times, fromMs, world.nowMs)
    return {
      producerMs: gapOf(application.produced),
      kafkajsProducerMs: gapOf(application.sent),
      kafkajsConsumerMs: Math.max(...application.handled.map(gapOf)),
      lost: confirmed.filter(value => !application.values.has(value)).length
    }
  })
}
