// The consumer's interface. A stock consumer that never runs provides the events and the logger. It also gets every
// invalid call, so that applications see the errors of kafkajs.
import { types } from 'node:util'
import type { Consumer, ConsumerEvents, TopicPartitionOffset, ValueOf } from 'kafkajs'
import { EARLIEST } from '../../../protocol/constants.ts'
import { byTopic } from '../../cluster/by-topic.ts'
import type { Requests } from '../../cluster/requests.ts'
import { describeGroups } from '../admin/groups.ts'
import type { Failure } from '../errors.ts'
import { nonRetriable } from '../errors.ts'
import { longOf, plainConsumer } from '../hooks/internals.ts'
import { plugInCluster } from '../hooks/plug-in-cluster.ts'
import { kafkajs } from '../hooks/stock.ts'
import { ABANDON_HANDLERS } from '../hooks/test-kit.ts'
import { warnOfMisplaced } from '../misplaced-options.ts'
import { Subscription } from './group/subscription.ts'
import { Lifecycle } from './lifecycle.ts'
import { type GivenOptions, settingsOf } from './settings.ts'

type OwnConsumer = Consumer & Pick<Lifecycle, 'status'> & { [ABANDON_HANDLERS](): void }

export function createConsumer(options: GivenOptions): OwnConsumer {
  const settings = settingsOf(options)
  const { heartbeatInterval, emitter: instrumentationEmitter } = settings
  const stock = plainConsumer({
    ...options,
    cluster: plugInCluster(options.cluster),
    heartbeatInterval,
    instrumentationEmitter,
    partitionAssigners: []
  })
  const subscription = new Subscription(settings)
  const lifecycle = new Lifecycle(settings, subscription, stock.logger())
  let requests: Requests | undefined
  const pausing =
    (method: 'pause' | 'resume'): Consumer['pause'] =>
    (topics = []) => {
      if (lifecycle.isRunning && [...topics].every(isTopicSelection)) lifecycle.setPaused(topics, method === 'pause')
      else stock[method](topics)
    }
  return {
    ...stock,
    // kafkajs logs the failure of an asynchronous listener, but would let a synchronous one interrupt the consumer.
    on: (name: ValueOf<ConsumerEvents>, listener: (event: never) => void) =>
      stock.on(name, async event => listener(event as never)),
    run: (config = {}) => lifecycle.run(config),
    stop: () => lifecycle.stop(),
    disconnect: () => lifecycle.disconnect(),
    async describeGroup() {
      requests ??= options.cluster.requests(options.retry)
      return (await describeGroups(requests, [options.groupId])).groups[0]!
    },
    pause: pausing('pause'),
    resume: pausing('resume'),
    paused: () => lifecycle.paused(),
    status: () => lifecycle.status(),
    [ABANDON_HANDLERS]: () => lifecycle.member?.abandonHandlers(),
    async subscribe(given) {
      if (lifecycle.member)
        throw new kafkajs.KafkaJSNonRetriableError('Cannot subscribe to topic while consumer is running')
      warnOfMisplaced(stock.logger(), 'consumer.subscribe()', given)
      const { topic, topics } = given as { topic?: string | RegExp; topics?: (string | RegExp)[] }
      const entries = topics ?? (topic && [topic])
      if (Array.isArray(entries) && entries.every(each => typeof each === 'string' || types.isRegExp(each)))
        await subscription.add(entries, Boolean(given.fromBeginning))
      else await stock.subscribe(given)
    },
    seek(target) {
      if (!lifecycle.isRunning || !isPosition(target, EARLIEST)) return stock.seek(target)
      const { topic, partition, offset } = target
      lifecycle.seek({ topic, partition: Number(partition) }, Number(longOf(offset)))
    },
    async commitOffsets(offsets = []) {
      const areValid = offsets.every(each => isPosition(each, 0) && typeof (each.metadata ?? '') === 'string')
      if (!lifecycle.member || !areValid) return stock.commitOffsets(offsets)
      const topics = byTopic(offsets).map(({ topic, partitions }) => ({
        topic,
        // The event COMMIT_OFFSETS of kafkajs has Long objects here, contrary to its types.
        partitions: partitions.map(({ partition, offset, metadata = null }) => ({
          partition,
          offset: longOf(offset) as string,
          metadata
        }))
      }))
      try {
        await lifecycle.member.commit(topics)
      } catch (error) {
        throw nonRetriable(error as Failure)
      }
    }
  }
}

const isNumeric = (value: unknown): boolean => !Number.isNaN(Number(value))

function isTopicSelection(given: { topic: string; partitions?: number[] } | undefined): boolean {
  if (!given?.topic) return false
  return given.partitions === undefined || (Array.isArray(given.partitions) && given.partitions.every(isNumeric))
}

function isPosition({ topic, partition, offset }: TopicPartitionOffset, lowest: number): boolean {
  try {
    return Boolean(topic) && isNumeric(partition) && Number(longOf(offset)) >= lowest
  } catch {
    return false // The offset is no integer.
  }
}
