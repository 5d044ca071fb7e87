// Redis: a stream with a consumer group as a log, and BullMQ as a queue.
import { randomUUID } from 'node:crypto'
import { HOST, type Load, looping, type Store, type Task } from './store.ts'

type Entry = [id: string, fields: [name: string, payload: string]]

export async function openRedis({ ports, row: { name, store } }: Task, load: Load): Promise<Store> {
  const connection = { host: HOST, port: ports[0] }
  const connect = () => new (load('ioredis').Redis)(connection)
  const client = connect()
  const remove = () => client.flushall()
  if (store === 'queue') return { ...queueOf(load, name, connection), remove }
  return {
    write: payload => client.xadd(name, '*', 'payload', payload),
    // `count` shows a command that has failed.
    writeAll: payloads => client.pipeline(payloads.map(each => ['xadd', name, '*', 'payload', each])).exec(),
    async read(handler) {
      const reader = connect()
      const group = randomUUID()
      await reader.xgroup('CREATE', name, group, '0', 'MKSTREAM')
      return looping(async () => {
        const streams = await reader.xreadgroup(
          'GROUP',
          group,
          'reader',
          'COUNT',
          1000,
          'BLOCK',
          100,
          'STREAMS',
          name,
          '>'
        )
        if (streams === null) return
        const entries: Entry[] = streams[0][1]
        for (const [, [, payload]] of entries) handler(payload)
        // A Kafka consumer does not wait for its commit either.
        void reader.xack(name, group, ...entries.map(([id]) => id))
      })
    },
    count: () => client.xlen(name),
    remove
  }
}

function queueOf(load: Load, name: string, connection: object): Store {
  const { Queue, Worker } = load('bullmq')
  const jobs = new Queue(name, { connection })
  return {
    write: payload => jobs.add(name, payload),
    writeAll: payloads => jobs.addBulk(payloads.map(data => ({ name, data }))),
    async read(handler, concurrency) {
      const options = { connection, concurrency, removeOnComplete: { count: 0 } }
      const worker = new Worker(name, async ({ data }: { data: string }) => void (await handler(data)), options)
      return () => worker.close()
    },
    count: () => jobs.getWaitingCount()
  }
}
