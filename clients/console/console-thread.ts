// The thread that answers requests to /api. Searching, decompressing and formatting records there does not delay the
// requests of producers and consumers, and a search that needs too much memory ends only this thread. The thread is
// started by the first request, and ends when no page is open.
import { threadHeapMb } from '../../broker/config/process-memory.ts'
import type { Logger } from '../../broker/runtime/logger.ts'
import { Thread, threadProgram } from '../../broker/runtime/thread.ts'
import { MoldauError } from '../../protocol/failure.ts'
import type { ConsoleOptions, RequestSecurity } from './api/cluster/cluster.ts'
import type { RunningReplay } from './api/records/replays.ts'

export interface ApiRequest {
  readonly method: string
  readonly url: string
  readonly remoteAddress: string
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

export type ToThread =
  (ApiRequest & { readonly id: number }) | { readonly ends: RunningReplay; readonly reason: string }
export type FromThread = ApiResponse & { readonly id: number; readonly replays: readonly RunningReplay[] }

/** Returns why the sender of a request may not go on with a replay, or null. */
export type ReplayCheck = (replay: RunningReplay) => string | null

interface Waiting {
  readonly request: ApiRequest
  readonly check: ReplayCheck
  readonly resolve: (response: ApiResponse) => void
  readonly reject: (error: Error) => void
}

const PROGRAM = threadProgram('console-worker', import.meta.url)
/** The limit on requests that wait for the thread. One page has only a few requests open at a time. */
const WAITING_MAX = 256
const WAITING_OF_USER_MAX = 64
/** The thread needs several times the size of a body to parse it and to write its record. So further bodies wait until
 *  less than this is in the thread. */
const BODY_BYTES_IN_THREAD = 4 * 1024 * 1024
/** Requests with smaller bodies never wait for those with large bodies. */
const QUICK_BODY_BYTES = 16 * 1024
/** A request that reads records holds whole batches in memory. Live views are not counted: they mostly wait. */
const READS_IN_THREAD = 4
const RECORDS_PATH = /^[^?]*\/records(\?|$|\/\d|\/export)/
const COPY_PATH = /^[^?]*\/copy(\?|$)/
/** How often the logins and the permissions behind running replays are checked. */
const REPLAY_CHECK_MS = 250

const readsRecords = ({ method, url }: ApiRequest): boolean => (method === 'POST' ? COPY_PATH : RECORDS_PATH).test(url)

export class ConsoleThread {
  readonly #thread: Thread<ToThread, FromThread>
  readonly #waiting = new Map<number, Waiting>()
  /** The ids of waiting requests that have not been sent to the thread yet. */
  readonly #unsent = new Set<number>()
  /** By the id of the request on whose login a replay depends. */
  readonly #replays = new Map<number, { readonly replay: RunningReplay; readonly check: ReplayCheck }>()
  #replayTimer: NodeJS.Timeout | undefined
  #lastId = 0
  #isClosed = false

  /** `options` are read when the thread starts. */
  constructor(options: () => ConsoleOptions, logger: Logger, heapBytes: number) {
    this.#thread = new Thread({
      program: PROGRAM,
      inheritsFlags: true,
      heapMb: threadHeapMb(heapBytes),
      data: options,
      onMessage: response => this.#answered(response),
      onError: error => logger.warn({ err: error }, 'console-failed'),
      onExit: code => this.#ended(code)
    })
  }

  request(request: ApiRequest, check: ReplayCheck): Promise<ApiResponse> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed || this.#isFullFor(request)) {
        const why = this.#isClosed ? 'the broker is stopping' : 'too many requests are open; try again'
        reject(new MoldauError(this.#isClosed ? 'ERR_CLOSED' : 'ERR_TOO_LARGE', why))
        return
      }
      this.#send({ request, check, resolve, reject })
    })
  }

  /** Starts the thread unless it is already running. */
  start(): void {
    this.#thread.start()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#thread.end()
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
    this.#unsent.add(id)
    this.#sendWhatFits()
  }

  #sendWhatFits(): void {
    let sentBytes = 0
    let reads = 0
    const count = (request: ApiRequest): void => {
      sentBytes += request.body?.length ?? 0
      if (readsRecords(request)) reads++
    }
    for (const [id, { request }] of this.#waiting) if (!this.#unsent.has(id)) count(request)
    for (const id of this.#unsent) {
      const { request } = this.#waiting.get(id) as Waiting
      const bytes = request.body?.length ?? 0
      if (bytes > QUICK_BODY_BYTES && sentBytes >= BODY_BYTES_IN_THREAD) continue
      if (reads >= READS_IN_THREAD && readsRecords(request)) continue
      count(request)
      this.#unsent.delete(id)
      this.#thread.post({ ...request, id })
    }
  }

  #answered({ id, replays, ...response }: FromThread): void {
    const waiting = this.#waiting.get(id)
    this.#waiting.delete(id)
    waiting?.resolve(response)
    this.#sendWhatFits()
    const replay = replays.find(each => each.requestId === id)
    if (replay && waiting) this.#replays.set(id, { replay, check: waiting.check })
    for (const known of this.#replays.keys()) {
      if (!replays.some(each => each.requestId === known)) this.#replays.delete(known)
    }
    if (this.#replays.size > 0) this.#replayTimer ??= setInterval(() => this.#checkReplays(), REPLAY_CHECK_MS).unref()
  }

  #checkReplays(): void {
    for (const [id, { replay, check }] of this.#replays) {
      const reason = check(replay)
      if (reason === null) continue
      this.#replays.delete(id)
      if (this.#thread.isRunning) this.#thread.post({ ends: replay, reason })
    }
    if (this.#replays.size > 0) return
    clearInterval(this.#replayTimer)
    this.#replayTimer = undefined
  }

  #ended(code: number): void {
    const waiting = [...this.#waiting.values()]
    this.#waiting.clear()
    this.#unsent.clear()
    this.#replays.clear()
    for (const each of waiting) {
      // An idle thread exits with code 0. Requests that arrived while it was exiting are sent to a new thread.
      if (code === 0 && !this.#isClosed) this.#send(each)
      else each.reject(new MoldauError('ERR_TOO_LARGE', 'the request took too much memory; ask for less data'))
    }
  }
}
