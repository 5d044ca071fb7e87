// Serves the hooks that tracers place inside kafkajs. OpenTelemetry and dd-trace wrap its factories, to find the cluster
// of each object that a factory returns. Sentry rewrites its `sendBatch` and `run` to publish on diagnostics channels.
import { tracingChannel } from 'node:diagnostics_channel'
import type { Consumer, Logger, Producer, ProducerBatch, Transaction } from 'kafkajs'
import { ignore } from '../../cluster/waiting.ts'
import { plainConsumer, plainProducer } from './internals.ts'
import type { HookedCluster } from './plug-in-cluster.ts'

type Sender = Pick<Producer, 'send' | 'sendBatch'>

interface Parts {
  readonly cluster: HookedCluster
  readonly logger: Logger
}

const sends = tracingChannel('orchestrion:kafkajs:send_batch')
const runs = tracingChannel('orchestrion:kafkajs:consumer_run')

export function hookedProducer(own: Producer, { cluster, logger }: Parts): Producer {
  const transaction = async (...args: []): Promise<Transaction> => {
    const begun = await own.transaction(...args)
    return { ...begun, ...publishing(begun, begun.isActive) }
  }
  // dd-trace asks for metadata before a send. After disconnect(), that would open a connection that nothing closes.
  const refreshMetadataIfNecessary = async (): Promise<void> => {
    if (cluster.isConnected()) await cluster.refreshMetadataIfNecessary()
  }
  const hooked = plainProducer({ cluster: { brokerPool: cluster.brokerPool, refreshMetadataIfNecessary }, logger })
  return Object.assign(hooked, own, publishing(own), { transaction })
}

export function hookedConsumer(own: Consumer, { cluster, logger, groupId }: Parts & { groupId: string }): Consumer {
  const run: Consumer['run'] = async (...args) => runs.tracePromise(() => own.run(...args), { arguments: args })
  return Object.assign(plainConsumer({ cluster, logger, groupId }), own, { run })
}

/** kafkajs rejects a send in an ended transaction before it reaches `sendBatch`. */
function publishing(own: Sender, isActive = () => true): Sender {
  const isTraced = (): boolean => sends.start.hasSubscribers && isActive()
  const sendBatch: Sender['sendBatch'] = async (...args) =>
    sends.tracePromise(async () => own.sendBatch(hiddenFromSentry(...args)), { arguments: args })
  const send: Sender['send'] = async ({ topic, messages, ...settings }) =>
    sendBatch({ ...settings, topicMessages: [{ topic, messages }] })
  return {
    send: record => (isTraced() ? send(record) : own.send(record)),
    sendBatch: batch => (isTraced() ? sendBatch(batch) : own.sendBatch(batch))
  }
}

/** The producer passes an invalid send to kafkajs's `sendBatch` to get its error, and Sentry would report that send a
 *  second time. Of these three, only Sentry reads the list with `forEach`. */
function hiddenFromSentry({ topicMessages = [], ...settings }: ProducerBatch): ProducerBatch {
  return { ...settings, topicMessages: Object.assign([...topicMessages], { forEach: ignore }) }
}
