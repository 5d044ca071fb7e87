// A stream of NATS JetStream with a pull consumer. A queue is a stream with the retention `workqueue`.
import { randomUUID } from 'node:crypto'
import { type Handler, HOST, type Load, type Store, type Task } from './store.ts'

interface Message {
  readonly data: Uint8Array
  ack(): void
  /** Resolves when the server has confirmed the acknowledgement. */
  ackAck(): Promise<boolean>
}

type Messages = AsyncIterable<Message> & { close(): Promise<unknown> }

/** A round of 256 callers waits for 256 fsyncs. */
const TIMEOUT_MS = 60_000
const LOG_PREFETCH = 5000

const payloadOf = ({ data }: Message): Buffer => Buffer.from(data.buffer, data.byteOffset, data.byteLength)

export async function openNats({ ports, row }: Task, load: Load): Promise<Store> {
  const { name, store } = row
  const servers = ports.map(port => `${HOST}:${port}`)
  const open = async () =>
    load('@nats-io/jetstream').jetstream(await load('@nats-io/transport-node').connect({ servers }), {
      timeout: TIMEOUT_MS
    })
  const producer = await open()
  const reader = await open()
  const { streams, consumers } = await producer.jetstreamManager()
  const retention = store === 'log' ? 'limits' : 'workqueue'
  await streams.add({ name, subjects: [name], retention, num_replicas: ports.length, allow_atomic: true })
  const consume = async (settings: object, group: string, options: object): Promise<Messages> => {
    await consumers.add(name, { ...settings, durable_name: group })
    return await (await reader.consumers.get(name, group)).consume(options)
  }
  return {
    write: payload => producer.publish(name, payload),
    // Only the messages of an atomic batch share an fsync.
    async writeAll([first, ...others]) {
      const last = others.pop()
      const batch = await producer.startBatch(name, first)
      for (const each of others) batch.add(name, each)
      return await batch.commit(name, last)
    },
    async read(handler, concurrency) {
      if (store === 'queue')
        return work(
          await consume({ ack_policy: 'explicit' }, name, { max_messages: concurrency }),
          handler,
          concurrency
        )
      const settings = { ack_policy: 'all', max_ack_pending: 2 * LOG_PREFETCH }
      const messages = await consume(settings, randomUUID(), {
        max_messages: LOG_PREFETCH,
        callback: committing(handler)
      })
      return () => messages.close()
    },
    count: async () => (await streams.info(name)).state.messages,
    remove: () => streams.delete(name)
  }
}

/** Acknowledges the last message of each iteration of the event loop, which equals the commit of an offset. */
function committing(handler: Handler): (message: Message) => void {
  let uncommitted: Message | null = null
  const commit = (): void => {
    uncommitted!.ack()
    uncommitted = null
  }
  return message => {
    if (uncommitted === null) setImmediate(commit)
    uncommitted = message
    handler(payloadOf(message))
  }
}

/** Each of the loops takes its next job when the server has confirmed the end of the previous one. */
function work(messages: Messages, handler: Handler, concurrency: number): () => Promise<unknown> {
  const jobs = messages[Symbol.asyncIterator]()
  const loops = Array.from({ length: concurrency }, async () => {
    for (let job = await jobs.next(); !job.done; job = await jobs.next()) {
      await handler(payloadOf(job.value))
      await job.value.ackAck()
    }
  })
  return () => Promise.all([messages.close(), ...loops])
}
