// kafkajs's consumer, on the view of the cluster in group-view.ts.
import type { Consumer, ConsumerConfig, Logger, PartitionAssigner } from 'kafkajs'
import type { Cluster } from '../cluster/cluster.ts'
import { kafkajs, plainConsumer } from '../internals.ts'
import { ignore, Patience } from '../waiting.ts'
import { GroupView } from './group-view.ts'
import { TURN_MS } from './polls.ts'

/** A member learns of a rebalance from a heartbeat, and the whole group stands still until the last one has. */
const HEARTBEAT_MS = 500
const MAX_WAIT_MS = 5000

export function createConsumer(options: ConsumerConfig & { cluster: Cluster; logger: Logger }): Consumer {
  const { cluster, groupId, maxWaitTimeInMs: maxWaitTime = MAX_WAIT_MS } = options
  const patience = new Patience(options.retry)
  const view = new GroupView({ cluster, groupId, patience, maxWaitTime, logger: options.logger.namespace('Consumer') })
  const onRealCluster =
    (create: PartitionAssigner): PartitionAssigner =>
    given =>
      create(Object.assign(given, { cluster }))
  // kafkajs restarts a consumer that fails while it stops, which keeps the process alive.
  const restartOnFailure = async (error: Error): Promise<boolean> => {
    const decide = options.retry?.restartOnFailure
    return !view.hasStopped && (!decide || (await decide(error))) && !view.hasStopped
  }
  const plain = plainConsumer({
    ...options,
    cluster: view.asCluster(),
    retry: { ...options.retry, restartOnFailure },
    partitionAssigners: (options.partitionAssigners ?? [kafkajs.PartitionAssigners.roundRobin]).map(onRealCluster),
    heartbeatInterval: options.heartbeatInterval ?? HEARTBEAT_MS,
    // This is how long the loop of a broker without partitions sleeps. Polls get the time of the application.
    maxWaitTimeInMs: Math.min(maxWaitTime, TURN_MS)
  })
  let starting: Promise<unknown> | undefined
  // After a failed start, run() waits for `restartOnFailure`, which may itself wait for stop().
  plain.on(plain.events.STOP, () => {
    starting = undefined
  })
  plain.on(plain.events.FETCH_START, ({ payload }) => view.polls.release(String(payload.nodeId)))

  const ending = (end: () => Promise<void>) => async (): Promise<void> => {
    patience.setEnding(true)
    // kafkajs cannot stop a consumer that is joining, and the group would wait for its session to end.
    if (starting !== undefined) await starting
    view.hasStopped = true
    await end()
  }
  return {
    ...plain,
    async subscribe(subscription) {
      await plain.subscribe(subscription)
      const { topic, topics } = subscription as { topic: string | RegExp; topics?: (string | RegExp)[] }
      for (const name of cluster.targetTopics) {
        const isNamed = (topics ?? [topic]).some(each =>
          typeof each === 'string' ? each === name : name.search(each) >= 0
        )
        if (isNamed) view.positions.topics.set(name, Boolean(subscription.fromBeginning))
      }
    },
    run(config) {
      patience.setEnding(false)
      view.hasStopped = false
      const started = plain.run(config)
      starting ??= started.catch(ignore).then(() => {
        starting = undefined
      })
      return started
    },
    stop: ending(plain.stop),
    disconnect: ending(plain.disconnect)
  }
}
