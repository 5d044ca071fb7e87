// The thread that answers requests to /api. Searching, decompressing and formatting records there does not delay the
// requests of producers and consumers, and a search that needs too much memory ends only this thread. The thread is
// started by the first request, and ends when no page is open.
import { Worker } from 'node:worker_threads'
import type { Logger } from '../../broker/runtime/logger.ts'
import { MoldauError } from '../../protocol/failure.ts'
import type { ConsoleOptions, RequestSecurity } from './api/cluster.ts'

export interface ApiRequest {
  readonly method: string
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: Uint8Array | null
  /** Null on a broker without security. */
  readonly security: RequestSecurity | null
}

export interface ApiResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: Uint8Array
}

export type ToThread = ApiRequest & { readonly id: number }
export type FromThread = ApiResponse & { readonly id: number }

interface Waiting {
  readonly request: ApiRequest
  readonly resolve: (response: ApiResponse) => void
  readonly reject: (error: Error) => void
}

/** The path of the thread's program. This relative URL also resolves correctly from the bundle in build/bin. */
const PROGRAM = new URL('./console-worker.js', import.meta.url)
const HEAP_MB = 512
/** The limit on requests that wait for the thread. One page has only a few requests open at a time. */
const WAITING_MAX = 256
const WAITING_OF_USER_MAX = 64

export class ConsoleThread {
  readonly #options: () => ConsoleOptions
  readonly #logger: Logger
  readonly #waiting = new Map<number, Waiting>()
  #worker: Worker | null = null
  #lastId = 0
  #isClosed = false

  /** `options` are read when the thread starts. */
  constructor(options: () => ConsoleOptions, logger: Logger) {
    this.#options = options
    this.#logger = logger
  }

  request(request: ApiRequest): Promise<ApiResponse> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed || this.#isFullFor(request)) {
        const why = this.#isClosed ? 'the broker is stopping' : 'too many requests are open; try again'
        reject(new MoldauError(this.#isClosed ? 'ERR_CLOSED' : 'ERR_TOO_LARGE', why))
        return
      }
      this.#send({ request, resolve, reject })
    })
  }

  /** Starts the thread unless it is already running. */
  start(): Worker {
    this.#worker ??= this.#create()
    return this.#worker
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#worker?.terminate()
  }

  #isFullFor({ security }: ApiRequest): boolean {
    if (this.#waiting.size >= WAITING_MAX) return true
    if (security === null) return false
    const { principal } = security.caller
    const own = [...this.#waiting.values()].filter(each => each.request.security?.caller.principal === principal)
    return own.length >= WAITING_OF_USER_MAX
  }

  #send(waiting: Waiting): void {
    const id = ++this.#lastId
    this.#waiting.set(id, waiting)
    this.start().postMessage({ ...waiting.request, id } satisfies ToThread)
  }

  #create(): Worker {
    const worker = new Worker(PROGRAM, {
      workerData: this.#options(),
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MB }
    })
    worker.on('message', ({ id, ...response }: FromThread) => {
      this.#waiting.get(id)?.resolve(response)
      this.#waiting.delete(id)
    })
    worker.on('error', error => this.#logger.warn({ err: error }, 'console-failed'))
    worker.on('exit', code => this.#ended(code))
    // Calls `unref` only after adding the listeners, because adding a listener makes the worker keep the process alive
    // again.
    worker.unref()
    return worker
  }

  #ended(code: number): void {
    this.#worker = null
    const waiting = [...this.#waiting.values()]
    this.#waiting.clear()
    for (const each of waiting) {
      // An idle thread exits with code 0. Requests that arrived while it was exiting are sent to a new thread.
      if (code === 0 && !this.#isClosed) this.#send(each)
      else each.reject(new MoldauError('ERR_TOO_LARGE', 'the request took too much memory; ask for less data'))
    }
  }
}
