// One broker process of a local cluster. It runs in its own OS session, or on Windows without a console, so that Ctrl-C
// reaches only the parent process. The broker process stops cleanly when the parent has ended.
import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { MoldauError } from '../../../protocol/failure.ts'
import { processControl } from './process-control.ts'

export type NodeState = 'starting' | 'running' | 'paused' | 'stopping' | 'stopped' | 'killed' | 'failed'

export interface NodeProcessOptions {
  readonly nodeId: number
  /** The command line that starts a broker: the Node.js executable, its options, and the program. */
  readonly command: readonly string[]
  /** The node's properties file. Null if the broker asks this process for its settings. */
  readonly file: string | null
  /** Settings in the form `key=value`. They override the file and the environment. */
  readonly set?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly onSpawned?: (child: ChildProcess) => void
  /** Called with every line of the broker's standard output. */
  readonly onPrinted?: (line: string) => void
  /** Called with every line of the broker's log. */
  readonly onLine?: (line: string) => void
  /** Called when the process ends unexpectedly. */
  readonly onFailed?: (reason: string) => void
}

export class NodeProcess {
  readonly nodeId: number
  readonly #options: NodeProcessOptions
  #child: ChildProcess | null = null
  #state: NodeState = 'stopped'
  #ended: Promise<void> = Promise.resolve()
  #ready: Promise<void> = Promise.resolve()
  #isReady = false
  #lastWords = ''

  constructor(options: NodeProcessOptions) {
    this.nodeId = options.nodeId
    this.#options = options
  }

  get state(): NodeState {
    return this.#state
  }

  get pid(): number | null {
    return this.#child?.pid ?? null
  }

  /** Resolves when the current process has ended. */
  get ended(): Promise<void> {
    return this.#ended
  }

  /** The promise that `start()` returned for the current process. */
  get ready(): Promise<void> {
    return this.#ready
  }

  /** True if the process is neither stopped nor paused. */
  get isUp(): boolean {
    return this.#state === 'running' || this.#state === 'starting'
  }

  get isDown(): boolean {
    return this.#state === 'stopped' || this.#state === 'killed' || this.#state === 'failed'
  }

  /** Resolves when the broker is ready. Rejects with the broker's error line if the process ends before that. */
  start(): Promise<void> {
    if (!this.isDown) return Promise.resolve()
    const { command, file, set = [], env } = this.#options
    const [program, ...args] = [
      ...command,
      'start',
      '--with-parent',
      file ?? '--ask-parent',
      ...set.flatMap(each => ['--set', each])
    ]
    const child = spawn(program as string, args, {
      stdio: [processControl.stdin, 'pipe', 'pipe', 'ipc'],
      detached: true,
      windowsHide: true,
      env: { ...process.env, ...env }
    })
    this.#child = child
    this.#state = 'starting'
    this.#isReady = false
    this.#lastWords = ''
    this.#ended = new Promise(resolve => {
      child.once('close', (code, signal) => {
        this.#onEnd(signal ?? `code ${code}`)
        resolve()
      })
      child.once('error', error => {
        this.#lastWords = error.message
      })
    })
    this.#listen(child)
    this.#options.onSpawned?.(child)
    this.#ready = this.#untilReady(child)
    return this.#ready
  }

  /** Stops the broker cleanly: it moves its leaderships and finishes accepted requests. */
  stop(): Promise<void> {
    if (this.isDown) return this.#ended
    this.resume()
    this.#state = 'stopping'
    this.#control('stop')
    return this.#ended
  }

  /** Ends the process at once, as a crash would. */
  kill(): Promise<void> {
    if (this.isDown) return this.#ended
    this.#state = 'killed'
    this.#child?.kill('SIGKILL')
    return this.#ended
  }

  /** Afterwards the process exists and does not respond. */
  pause(): void {
    if (!this.isUp) return
    this.#state = 'paused'
    this.#control('pause')
  }

  resume(): void {
    if (this.#state !== 'paused') return
    this.#state = this.#isReady ? 'running' : 'starting'
    this.#control('resume')
  }

  #control(action: 'stop' | 'pause' | 'resume'): void {
    if (this.#child !== null) processControl[action](this.#child)
  }

  #listen(child: ChildProcess): void {
    if (child.stderr === null) return
    createInterface({ input: child.stderr }).on('line', line => {
      const said = /^moldau: (.*)$/.exec(line)?.[1]
      if (said !== undefined) this.#lastWords = said
      this.#options.onLine?.(line)
    })
  }

  #untilReady(child: ChildProcess): Promise<void> {
    return new Promise((resolve, reject) => {
      if (child.stdout === null) return reject(new Error('the process has no standard output'))
      createInterface({ input: child.stdout }).on('line', line => {
        this.#options.onPrinted?.(line)
        if (!/^moldau \S+ is ready on/.test(line)) return
        this.#isReady = true
        if (this.#state === 'starting') this.#state = 'running'
        resolve()
      })
      void this.#ended.then(() =>
        reject(new MoldauError('ERR_CLOSED', this.#lastWords || `node ${this.nodeId} exited before it was ready`))
      )
    })
  }

  #onEnd(how: string): void {
    this.#child = null
    if (this.#state === 'killed') return
    if (this.#state === 'stopping') {
      this.#state = 'stopped'
      return
    }
    this.#state = 'failed'
    this.#options.onFailed?.(this.#lastWords || `it exited with ${how}`)
  }
}
