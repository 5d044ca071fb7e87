// An S3 server in memory that adds a fixed time to each request, in a process of its own.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { resolve } from 'node:path'
import aws4 from 'aws4'
import { atWorst, ended } from './launch.ts'

export const ADDED_MS = 30
const PROGRAM = resolve(import.meta.dirname, '../../../test/harness/mock-s3-program.js')

interface State {
  readonly settings: Readonly<Record<string, string>>
  /** By method. */
  readonly requests: Readonly<Record<string, number>>
  readonly sentBytes: number
  readonly keys: readonly string[]
}

export class SlowStore {
  readonly child: ChildProcess
  readonly #settings: State['settings']
  readonly #agent = new Agent({ keepAlive: true })

  private constructor(child: ChildProcess, { settings }: State) {
    this.child = child
    this.#settings = settings
  }

  static async with<T>(use: (store: SlowStore) => Promise<T>): Promise<T> {
    const child = fork(PROGRAM, [String(ADDED_MS)], { execArgv: [] })
    const forget = atWorst(() => child.kill('SIGKILL'))
    const store = new SlowStore(child, (await once(child, 'message'))[0])
    try {
      return await use(store)
    } finally {
      store.#agent.destroy()
      await ended(child, 'SIGKILL')
      forget()
    }
  }

  /** For a broker, as `key=value`. */
  get settings(): string[] {
    return Object.entries(this.#settings).map(([name, value]) => `${name}=${value}`)
  }

  async state(): Promise<State> {
    this.child.send('state')
    return (await once(this.child, 'message'))[0]
  }

  /** All requests so far. */
  async requests(): Promise<number> {
    return Object.values((await this.state()).requests).reduce((sum, each) => sum + each, 0)
  }

  /** A plain GET, whose bytes are only counted. */
  get(key: string): Promise<number> {
    const { hostname: bucket, searchParams } = new URL(this.#settings['moldau.remote.store']!)
    const endpoint = new URL(searchParams.get('endpoint')!)
    const path = `/${bucket}/${key}`
    const keys = {
      accessKeyId: this.#settings['moldau.remote.store.access.key.id']!,
      secretAccessKey: this.#settings['moldau.remote.store.secret.access.key']!
    }
    const { headers } = aws4.sign({ host: endpoint.host, path, service: 's3', region: 'us-east-1' }, keys)
    return new Promise((done, reject) => {
      const outgoing = request(endpoint, { path, headers, agent: this.#agent }, answer => {
        if (answer.statusCode !== 200) reject(new Error(`GET ${key}: status ${answer.statusCode}`))
        let bytes = 0
        answer.on('data', (piece: Buffer) => (bytes += piece.length)).on('end', () => done(bytes))
      })
      outgoing.on('error', reject).end()
    })
  }
}
