// The thread that validates large compressed batches. The thread starts on first use and ends after some idle time. It
// validates one batch at a time, so that only one decompressed batch is in memory.
import { Worker } from 'node:worker_threads'
import type { LogConfig } from '../../storage/log/segments/config.ts'
import { type Refusal, type ValidBatch, validateClientBatch } from '../../storage/log/write/validate.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import type { ToValidate, Validated } from './validation-worker.ts'

const IDLE_MS = 10_000
/** This URL also works in the bundle in build/bin. */
const PROGRAM = new URL('./validation-worker.js', import.meta.url)

interface Question {
  readonly asked: ToValidate
  readonly answer: (validated: Validated) => void
}

let worker: Worker | null = null
let questions: Question[] = []
let idle: Timer | null = null

/** Validates a batch in the thread. `records` should have an ArrayBuffer of its own, because the whole ArrayBuffer is
 *  copied to the thread. The bytes must not change before the promise resolves. */
export function validateInThread(records: Buffer, config: LogConfig, clock: Clock): Promise<ValidBatch | Refusal> {
  return new Promise(resolve => {
    const asked = { records, config, nowMs: clock.nowMs() }
    idle?.cancel()
    try {
      worker ??= start(clock)
      worker.postMessage(asked)
      questions.push({ asked, answer: resolve })
    } catch {
      resolve(validateHere(asked))
    }
  })
}

function start(clock: Clock): Worker {
  const started = new Worker(PROGRAM)
  started.on('message', (validated: Validated) => {
    questions
      .shift()
      ?.answer(validated.kind === 'refused' ? validated : { ...validated, batch: asBuffer(validated.batch) })
    if (questions.length === 0) idle = clock.after(IDLE_MS, () => end(started))
  })
  started.on('error', () => {
    end(started)
    const open = questions
    questions = []
    for (const { asked, answer } of open) answer(validateHere(asked))
  })
  // `unref` has to come after the listeners: adding a listener makes the thread keep the process alive again.
  started.unref()
  return started
}

function end(ended: Worker): void {
  if (worker === ended) worker = null
  void ended.terminate()
}

/** Validates the batch on the main thread. This is the fallback if the worker thread cannot start or has failed. */
function validateHere({ records, config, nowMs }: ToValidate): Validated {
  return validateClientBatch(asBuffer(records), config, nowMs)
}

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
