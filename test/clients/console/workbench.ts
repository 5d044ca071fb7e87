// Topics, groups and dead letters for the tests of actions. A topic and its group have the same name.
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import { configureGroup } from '../../../clients/operations/group-changes.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { storedOffsets, storeOffsets } from '../../../clients/operations/requests/group-offsets.ts'
import { boundsOf } from '../../../clients/operations/requests/places.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { setShareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createEach, whenKnown } from '../../../clients/operations/topics.ts'
import { over } from '../../cluster/local.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { until } from '../../harness/waiting.ts'
import { QUEUE_SETTINGS } from '../queue/stage.ts'
import { startProcess } from './console-process.ts'
import { ADMIN, send } from './secured-console.ts'

/** The test's own client has no login, and is a super user. */
const SECURITY = [
  'listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0',
  'sasl.enabled.mechanisms=SCRAM-SHA-512',
  'moldau.first.users=SCRAM-SHA-512=[name=admin,password=admin-password]',
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:admin;User:ANONYMOUS',
  'connection.failed.authentication.delay.ms=1'
]

export class Workbench {
  readonly address: string
  readonly bootstrap: string
  readonly remote: Remote

  private constructor(address: string, bootstrap: string, remote: Remote) {
    this.address = address
    this.bootstrap = bootstrap
    this.remote = remote
  }

  static async #at(t: Test, address: string, bootstrap: string): Promise<Workbench> {
    const remote = await Remote.connect({ addresses: parseAddresses(bootstrap, 'test') })
    t.teardown(() => remote.close())
    return new Workbench(address, bootstrap, remote)
  }

  static async onOneBroker(t: Test, more: readonly string[] = []): Promise<Workbench> {
    const settings = Object.entries(QUEUE_SETTINGS).map(each => each.join('='))
    const { address, bootstrap } = await startProcess(t, [...settings, ...more])
    return await Workbench.#at(t, address, bootstrap)
  }

  static withSecurity(t: Test): Promise<Workbench> {
    return Workbench.onOneBroker(t, SECURITY)
  }

  static async onThreeBrokers(t: Test) {
    const nodes = await layOutAnywhere({ directory: temporaryDirectory(), brokers: 3, withConsole: true })
    const { cluster } = over(t, nodes)
    await cluster.start()
    const addresses = nodes.map(each => `http://localhost:${each.consolePort}`)
    const bench = await Workbench.#at(t, addresses[0] as string, cluster.bootstrap)
    await until(async () => (await bench.remote.metadata([])).brokers.length === 3)
    return { bench, cluster, addresses }
  }

  /** `line` is a method and a path below /api: `GET topics`. */
  async ask(line: string, body?: object, address = this.address) {
    const { status, text } = await send(address, ADMIN, line.replace(' ', ' /api/'), body)
    return { status, data: JSON.parse(text) }
  }

  /** Like `ask`, for a request that must succeed. */
  async do(line: string, body?: object) {
    const { status, data } = await this.ask(line, body)
    assert.equal(status, 200, `${line}: ${data.error}`)
    return data
  }

  /** The records go to partition 0, and are two hours old. */
  async topic(name: string, records = 0, partitions = 1): Promise<void> {
    assert.equal((await createEach(this.remote, [{ name, partitions }]))[0]?.error, null)
    await whenKnown(this.remote, name)
    await this.write(name, records)
  }

  async write(topic: string, records: number, partition = 0): Promise<void> {
    const writer = await RecordWriter.open(this.remote)
    const timestamp = Date.now() - 7_200_000
    for (let at = 0; at < records; at++)
      await writer.write({ topic, partition, key: null, value: Buffer.from(`record ${at}`), timestamp })
    await writer.flush()
  }

  async end(topic: string): Promise<number | undefined> {
    return (await boundsOf(this.remote, [{ topic, partition: 0 }]))[0]?.end
  }

  async commit(topic: string, ...offsets: number[]): Promise<void> {
    const stored = offsets.map((each, partition) => ({ topic, partition, offset: BigInt(each), metadata: '' }))
    await storeOffsets(this.remote, topic, stored)
  }

  async committed(group: string): Promise<number[]> {
    return (await storedOffsets(this.remote, group))
      .sort((a, b) => a.partition - b.partition)
      .map(each => Number(each.offset))
  }

  /** A queue that has passed 100 jobs, of which the first `failed` are dead letters. */
  async queue(name: string, failed = 0): Promise<void> {
    await this.topic(name, 100)
    await setShareOffsets(this.remote, name, [{ topic: name, partition: 0, offset: 100 }])
    await configureGroup(this.remote, name, { deadLetterTopic: '' })
    await this.fail(name, 0, failed)
  }

  async fail(name: string, from: number, to: number): Promise<void> {
    const writer = await RecordWriter.open(this.remote)
    for (let offset = from; offset < to; offset++) {
      const headers = Object.entries({ topic: name, partition: 0, group: name, offset }).map(([key, value]) => {
        return { key: `__dlq.errors.${key}`, value: Buffer.from(`${value}`) }
      })
      await writer.write({ topic: `dlq.${name}`, key: null, value: Buffer.from(`record ${offset}`), headers })
    }
    await writer.flush()
  }

  async pending(group: string): Promise<number> {
    return (await this.do(`GET groups/${group}`)).deadLetters.pending
  }
}
