// A distributed worker of Kafka Connect copies the lines of a file into a topic, exactly once, and from there into
// another file. The worker keeps its settings, offsets and states in topics, and uses a group protocol of its own.
import assert from 'node:assert/strict'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { classPathOf } from '../../../scripts/kafka/downloads.ts'
import { freePort } from '../../harness/ports.ts'
import { notBuilt } from '../../missing-tools.ts'
import { createTopics } from '../frame/cluster-requests.ts'
import { JavaServer, type Properties, writeProperties } from '../frame/java-server.ts'
import type { Suite, Target } from '../frame/suite.ts'
import { kafkajsClient } from '../frame/transaction-clients.ts'
import { transactionSettings } from '../transactions/transactions.ts'

export const NO_CONNECT = notBuilt('connect')
/** Settings with which a worker starts quickly, and commits often. */
export const QUICK_WORKER: Properties = {
  'plugin.discovery': 'service_load',
  'offset.storage.partitions': 1,
  'status.storage.partitions': 1,
  'offset.flush.interval.ms': 500,
  'scheduled.rebalance.max.delay.ms': 0
}
const LONG = { limitMs: 300_000 }
const APPEND_MS = 5
const STRINGS = 'org.apache.kafka.connect.storage.StringConverter'

export const connect: Suite = {
  name: 'connect',
  settings: transactionSettings,
  nodes: 3,
  async run(target, checks) {
    const classPath = classPathOf('connect')
    if (classPath === undefined) return checks.skip('all', NO_CONNECT)
    const copy = new FileCopy(target, classPath, await freePort())
    const check = (name: string, body: () => Promise<unknown>) => checks.check(name, body, LONG)
    try {
      if (!(await check('a worker starts a source and a sink', () => copy.begin()))) return
      await check('each line reaches the topic exactly once, and the other file', () => copy.copyLines())
      if (!target.fast) {
        await check('the worker is restarted', () => copy.copyLines(() => copy.restart('SIGTERM')))
        // The next worker waits a minute, until the transaction that the killed one left open has timed out.
        await check('the worker is killed', () => copy.copyLines(() => copy.restart('SIGKILL')))
        for (const [index, node] of target.nodes.entries()) {
          await check(`broker ${index + 1} is killed`, () => copy.copyLines(() => node.kill().then(() => node.start())))
        }
      }
      await check('the worker shows the offsets of both connectors, and deletes them', () => copy.finish())
    } finally {
      await copy.worker.stop('SIGKILL')
    }
  }
}

interface Status {
  tasks: { state: string; trace?: string }[]
}

class FileCopy {
  readonly worker: JavaServer
  readonly #bootstrap: string
  readonly #url: string
  readonly #topic: string
  readonly #files: { readonly source: string; readonly sink: string }
  readonly #lines: string[] = []

  constructor({ bootstrap, scratch, tag }: Target, classPath: string[], port: number) {
    this.#bootstrap = bootstrap
    this.#url = `http://127.0.0.1:${port}`
    this.#topic = `${tag}-lines`
    this.#files = { source: join(scratch, 'source.txt'), sink: join(scratch, 'sink.txt') }
    const file = writeProperties(join(scratch, 'worker.properties'), {
      ...QUICK_WORKER,
      'bootstrap.servers': bootstrap,
      'group.id': tag,
      listeners: this.#url,
      'key.converter': STRINGS,
      'value.converter': STRINGS,
      'exactly.once.source.support': 'enabled',
      'consumer.isolation.level': 'read_committed',
      'consumer.session.timeout.ms': 10_000,
      ...Object.fromEntries(
        ['config', 'offset', 'status'].flatMap(name => [
          [`${name}.storage.topic`, `${tag}-${name}`],
          [`${name}.storage.replication.factor`, -1]
        ])
      )
    })
    this.worker = new JavaServer(classPath, 'org.apache.kafka.connect.cli.ConnectDistributed', file)
  }

  async begin(): Promise<void> {
    this.worker.start()
    for (const file of Object.values(this.#files)) writeFileSync(file, '')
    await createTopics(this.#bootstrap, [this.#topic])
    await this.#call('GET', '/health')
    await this.#call('PUT', '/connectors/source/config', {
      'connector.class': 'FileStreamSource',
      'exactly.once.support': 'required',
      // After a full batch, this connector holds the other lines back until the file grows.
      'batch.size': '1000000',
      file: this.#files.source,
      topic: this.#topic
    })
    const sink = { 'connector.class': 'FileStreamSink', file: this.#files.sink, topics: this.#topic }
    await this.#call('PUT', '/connectors/sink/config', sink)
    await this.worker.until('both tasks run', async () => (await this.#states()) === 'RUNNING,RUNNING' || undefined)
  }

  async restart(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.worker.stop(signal)
    this.worker.start()
  }

  /** Appends lines to the source file. `fault` is called when the first of them has been copied. */
  async copyLines(fault?: () => Promise<unknown>): Promise<void> {
    const first = this.#append()
    const appends = setInterval(() => this.#append(), APPEND_MS)
    try {
      await this.#untilInSink(first)
      await fault?.()
      await this.#untilInSink(this.#append())
    } finally {
      clearInterval(appends)
    }
    const last = this.#append()
    await this.#untilInSink(last)
    assert.deepEqual([...(await kafkajsClient(this.#bootstrap).read(this.#topic, 0, last)), last], this.#lines)
    // A sink writes again what it had not committed.
    assert.deepEqual([...new Set(this.#sinkLines())], this.#lines)
  }

  async finish(): Promise<void> {
    type Offsets = { offsets: { offset: { position?: number; kafka_offset?: number } }[] }
    const offsetOf = async (name: string) =>
      (await this.#call<Offsets>('GET', `/connectors/${name}/offsets`)).offsets[0]
    assert.deepEqual((await offsetOf('source'))?.offset, { position: readFileSync(this.#files.source).length })
    await this.worker.until('the sink has committed', async () => {
      return ((await offsetOf('sink'))?.offset.kafka_offset ?? 0) >= this.#lines.length || undefined
    })
    for (const name of ['source', 'sink']) {
      await this.#call('PUT', `/connectors/${name}/stop`)
      await this.#call('DELETE', `/connectors/${name}/offsets`)
      assert.equal(await offsetOf(name), undefined)
    }
  }

  #append(): string {
    const line = `line-${this.#lines.length}`
    this.#lines.push(line)
    appendFileSync(this.#files.source, `${line}\n`)
    return line
  }

  #sinkLines(): string[] {
    return readFileSync(this.#files.sink, 'utf8').split('\n').slice(0, -1)
  }

  async #untilInSink(line: string): Promise<void> {
    await this.worker.until(`${line} in the sink's file`, async () => {
      if (this.#sinkLines().includes(line)) return true
      await this.#states()
      return undefined
    })
  }

  /** Throws if a task has failed. */
  async #states(): Promise<string> {
    const all = await Promise.all(
      ['source', 'sink'].map(name => this.#call<Status>('GET', `/connectors/${name}/status`))
    )
    const tasks = all.flatMap(each => each.tasks)
    for (const { state, trace } of tasks) assert.notEqual(state, 'FAILED', trace)
    return tasks.map(each => each.state).join()
  }

  /** Repeats a request until it succeeds. The worker refuses requests while it starts and during a rebalance. */
  async #call<T>(method: string, path: string, body?: object): Promise<T> {
    const request = {
      method,
      headers: { 'content-type': 'application/json' },
      body: body ? JSON.stringify(body) : null
    }
    let answer = 'none'
    const ask = async (): Promise<T | undefined> => {
      const response = await fetch(this.#url + path, request).catch(() => undefined)
      answer = (await response?.text()) ?? answer
      return response?.ok ? (JSON.parse(answer || '{}') as T) : undefined
    }
    return await this.worker.until(`${method} ${path}`, ask).catch(cause => {
      throw new Error(`the last answer was ${answer}\n${cause.message}`)
    })
  }
}
