// The program of the thread that validates client batches which take long to decompress (client-appends.ts).
import { parentPort } from 'node:worker_threads'
import type { LogConfig } from '../../storage/log/segments/config.ts'
import { type Refusal, type ValidBatch, validateClientBatch } from '../../storage/log/write/validate.ts'

export interface ToValidate {
  readonly records: Uint8Array
  readonly config: LogConfig
  readonly nowMs: number
}

/** The results, sent in the order of the requests. Buffers arrive as plain Uint8Arrays. */
export type Validated = Refusal | ValidBatch

parentPort?.on('message', ({ records, config, nowMs }: ToValidate) => {
  const bytes = Buffer.from(records.buffer, records.byteOffset, records.byteLength)
  const answer: Validated = validateClientBatch(bytes, config, nowMs)
  parentPort?.postMessage(answer)
})
