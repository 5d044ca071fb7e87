// Runs the workloads with @platformatic/kafka. It is no dependency, so the types of what is used are declared here.
import type { Readable } from 'node:stream'
import type { Library, Place } from './library.ts'

interface Consumer {
  readonly assignments: { readonly partitions: number[] }[] | null
  consume(options: object): Promise<Readable>
  close(closesStreams: boolean): Promise<void>
}

interface Platformatic {
  readonly Producer: new (options: object) => { send(options: object): Promise<unknown> }
  readonly Consumer: new (options: object) => Consumer
  readonly stringSerializers: object
}

const COMMIT_INTERVAL_MS = 1000

export function withPlatformatic(library: Platformatic, { brokers, topic, isTls }: Place): Library {
  const connection = { clientId: 'bench', bootstrapBrokers: brokers, ...(isTls && { tls: {} }) }
  return {
    async producer({ isIdempotent = false, codec = 'none' }) {
      const options = { idempotent: isIdempotent, compression: codec, serializers: library.stringSerializers }
      const producer = new library.Producer({ ...connection, ...options })
      // send() does not take `acks` from the producer's options, and would wait only for the leader.
      return records =>
        producer.send({
          acks: -1,
          messages: records.map(({ key, value, headers }) => ({ topic, key, value, headers }))
        })
    },

    async consumer({ groupId, handler, maxWaitMs, onRecord }) {
      const consumer = new library.Consumer({ ...connection, groupId, maxWaitTime: maxWaitMs })
      const records = await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: COMMIT_INTERVAL_MS })
      const readAll = async () => {
        if (handler === 'eachBatch') records.on('data', onRecord)
        else for await (const record of records) onRecord(record)
      }
      const reading = readAll()
      return {
        assignedPartitions: () => consumer.assignments?.[0]?.partitions.length ?? 0,
        close: () => Promise.all([reading, consumer.close(true)])
      }
    }
  }
}
