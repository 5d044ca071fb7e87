// A real broker process for tests, with its own port and directory. The test stops or kills the process. When the test
// ends, a process that is still running is killed.

import { type Connection, connect } from '../../clients/connection.ts'
import { setFlags } from '../../scripts/program.ts'
import { CLI, NodeProgram } from './processes.ts'

export interface ProcessOptions {
  readonly directory: string
  readonly set?: Readonly<Record<string, string | number>>
  readonly env?: Readonly<Record<string, string>>
  /** Options for Node.js itself, for example `--import`. */
  readonly nodeOptions?: readonly string[]
  /** A program that starts the broker, for example strace. */
  readonly under?: readonly string[]
  readonly uid?: number
}

export class BrokerProcess extends NodeProgram {
  #port = 0

  /** Starts the process without waiting for it. */
  constructor(o: ProcessOptions) {
    const set = {
      'log.dirs': o.directory,
      listeners: 'PLAINTEXT://127.0.0.1:0',
      'moldau.http.listener': 'off',
      ...o.set
    }
    const flags = setFlags(Object.entries(set).map(([key, value]) => `${key}=${value}`))
    super([...(o.nodeOptions ?? []), CLI, 'start', ...flags], {
      under: o.under,
      env: { ...process.env, ...o.env },
      ...(o.uid === undefined ? {} : { uid: o.uid, gid: o.uid })
    })
  }

  /** Starts the process and waits until it is ready. */
  static async start(o: ProcessOptions): Promise<BrokerProcess> {
    const broker = new BrokerProcess(o)
    await broker.ready()
    return broker
  }

  async ready(): Promise<void> {
    this.#port = Number((await this.prints(/ is ready on \S*:(\d+)/))[1])
  }

  get port(): number {
    return this.#port
  }

  connect(): Promise<Connection> {
    return connect('127.0.0.1', this.#port, { clientId: 'test' })
  }
}
