// The program that runs in the thread of decoding-thread.ts. It decodes the records that it was started with.
import { parentPort, workerData } from 'node:worker_threads'
import { MoldauError } from '../../../protocol/failure.ts'
import { RegistryClient } from '../../operations/schemas/client.ts'
import { RecordDecoder, SIDES } from '../../operations/schemas/decoder.ts'
import type { FromThread, Task, ToThread } from './decoding-thread.ts'

const port = parentPort
if (port === null) throw new Error('this program runs only as a thread')

const send = (message: FromThread): void => port.postMessage(message)

/** The decoder has one request open at a time. */
const client = new RegistryClient(async request => {
  send({ request })
  const answer = await new Promise<ToThread>(resolve => port.once('message', resolve))
  if ('problem' in answer) throw new MoldauError('ERR_REQUEST_FAILED', answer.problem)
  return answer
})

/** A Buffer arrives as a Uint8Array. */
const bufferOf = (bytes: Uint8Array | null): Buffer | null =>
  bytes && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

const task = workerData as Task
const records = task.records.map(({ key, value, headers }) => ({
  key: bufferOf(key),
  value: bufferOf(value),
  headers: headers.map(each => ({ key: each.key, value: bufferOf(each.value) }))
}))
const decode = await new RecordDecoder(client).prepare(task.topic, records)
send({ decodings: JSON.stringify(records.map(each => SIDES.map(decode(each)))) })
