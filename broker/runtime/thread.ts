// A worker thread that starts on first use, and again after it has ended. Unless it is told to, it does not keep the
// process alive. job-thread.ts adds what a thread needs that answers its messages in order.
import { Worker } from 'node:worker_threads'

export interface ThreadOptions<Received> {
  /** From `threadProgram`. */
  readonly program: URL
  /** Whether the thread gets the flags of Node's command line, and so loads what they preload. */
  readonly inheritsFlags: boolean
  /** The limit of its heap. A thread that exceeds it ends with an error. */
  readonly heapMb?: number
  /** Its `workerData`. Called at each start. */
  readonly data?: () => unknown
  readonly onMessage: (message: Received) => void
  /** The thread ends after an error. */
  readonly onError: (error: Error) => void
  readonly onExit?: (code: number) => void
}

/** The program `name` beside the module with the URL `beside`, in the sources or in build/bin.
 *  scripts/bundle/bundles.ts must list it. */
export function threadProgram(name: string, beside: string): URL {
  return new URL(beside.endsWith('.ts') ? `${name}.ts` : `${name}.js`, beside)
}

/** V8 prefers --max-old-space-size to `heapMb`, so each thread could take as much as the main one, which keeps its limit.
 *  Affects the whole process, and makes V8 reject its caches of compiled code. */
export function enforceThreadHeaps(): void {
  process.getBuiltinModule('node:v8').setFlagsFromString('--max-old-space-size=0')
}

export class Thread<Sent, Received> {
  readonly #o: ThreadOptions<Received>
  #worker: Worker | null = null

  constructor(options: ThreadOptions<Received>) {
    this.#o = options
  }

  get isRunning(): boolean {
    return this.#worker !== null
  }

  /** Does nothing if the thread runs. Throws if it cannot start. */
  start(): void {
    this.#worker ??= this.#create()
  }

  /** Starts the thread if necessary. */
  post(message: Sent): void {
    this.start()
    this.#worker?.postMessage(message)
  }

  /** Holds until the thread ends. */
  keepProcessAlive(isKept: boolean): void {
    if (isKept) this.#worker?.ref()
    else this.#worker?.unref()
  }

  /** Resolves after `onExit`. The messages that the thread has sent still arrive. */
  async end(): Promise<void> {
    await this.#worker?.terminate()
  }

  /** Ends the thread without waiting. Nothing more is heard of it, and the next use starts another. */
  abandon(): void {
    void this.#worker?.terminate()
    this.#worker = null
  }

  #create(): Worker {
    const { program, inheritsFlags, heapMb, data, onMessage, onError, onExit } = this.#o
    const worker = new Worker(program, {
      workerData: data?.(),
      ...(heapMb !== undefined && { resourceLimits: { maxOldGenerationSizeMb: heapMb } }),
      ...(!inheritsFlags && { execArgv: [] })
    })
    worker.on('message', (message: Received) => {
      if (this.#worker === worker) onMessage(message)
    })
    worker.on('error', error => {
      if (this.#worker === worker) onError(error as Error)
    })
    worker.on('exit', code => {
      if (this.#worker !== worker) return
      this.#worker = null
      onExit?.(code)
    })
    // `unref` has to come after the listeners: adding a listener makes the thread keep the process alive again.
    worker.unref()
    return worker
  }
}
