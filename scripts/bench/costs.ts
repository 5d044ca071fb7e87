// Measures the costs of monitoring, of an embedded broker and of idle partitions. Needs Linux, and
// Chromium for the parts `idle` and `search`.
//   node scripts/bench/costs.ts [start] [scrape] [idle] [search] [fetch]     all parts by default
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import kafkajs from 'kafkajs'
import { chromium, type Page } from 'playwright-core'
import { pause } from '../../clients/cluster/pause.ts'
import { LocalCluster } from '../../clients/launch/processes/cluster.ts'
import { layOutAnywhere } from '../../clients/launch/processes/layout.ts'
import { parseAddresses } from '../../clients/operations/requests/addresses.ts'
import { Remote } from '../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../clients/operations/requests/writer.ts'
import { createEach } from '../../clients/operations/topics.ts'
import { cpuSecondsOf } from './accounts.ts'

const COMMAND = fileURLToPath(new URL('../../build/bin/moldau.cjs', import.meta.url))
const RECORD = { topic: 'orders', key: null, value: Buffer.alloc(100, 'x') }

interface Scene {
  readonly remote: Remote
  readonly writer: RecordWriter
  readonly bootstrap: string
  readonly address: string
  readonly pid: number
}

function report(what: string, values: readonly number[]): void {
  const sorted = [...values].sort((a, b) => a - b).map(each => each.toFixed(1))
  const range = sorted.length > 1 ? ` (median of ${sorted.length}, from ${sorted[0]} to ${sorted.at(-1)})` : ''
  process.stdout.write(`${what}: ${sorted[sorted.length >> 1]}${range}\n`)
}

function download(url: string): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    get(url, response =>
      response.statusCode === 200 ? resolve(buffer(response)) : reject(new Error(`${url}: ${response.statusCode}`))
    ).on('error', reject)
  })
}

async function timeOf(action: () => Promise<unknown>): Promise<number> {
  const beginMs = performance.now()
  await action()
  return performance.now() - beginMs
}

async function withBroker(measure: (scene: Scene) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'moldau-costs-'))
  const nodes = await layOutAnywhere({ directory, brokers: 1, withConsole: true })
  const cluster = new LocalCluster({ nodes, command: [process.execPath, COMMAND] })
  try {
    await cluster.start()
    const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, 'costs') })
    await createEach(remote, [{ name: 'orders', partitions: 1 }])
    const writer = await RecordWriter.open(remote, { compression: 'none' })
    const address = `http://127.0.0.1:${nodes[0]?.consolePort}`
    // The HTTP listener opens after the Kafka listener.
    await pause(3000)
    await measure({ remote, writer, bootstrap: cluster.bootstrap, address, pid: cluster.process(1).pid ?? Number.NaN })
    remote.close()
  } finally {
    await cluster.kill()
    rmSync(directory, { recursive: true, force: true })
  }
}

async function withPage(measure: (page: Page) => Promise<void>): Promise<void> {
  const executablePath = process.env.CHROMIUM ?? '/usr/bin/chromium'
  const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
  await measure(await browser.newPage()).finally(() => browser.close())
}

/** Measures `startBroker()`. Each round runs in a new process, so that the times include loading and compiling the
 *  code. */
function start(): void {
  const program = `
    import { Kafka } from 'kafkajs'
    const importMs = performance.now()
    const { startBroker } = await import('moldau')
    const times = [performance.now() - importMs]
    for (let i = 0; i < 2; i++) {
      const beginMs = performance.now()
      const broker = await startBroker({ topics: ['orders:1'] })
      const producer = new Kafka({ brokers: [broker.bootstrap], logLevel: 0 }).producer()
      await producer.connect()
      await producer.send({ topic: 'orders', messages: [{ value: 'first' }] })
      times.push(performance.now() - beginMs)
      await producer.disconnect()
      await broker.stop()
    }
    console.log(JSON.stringify(times))`
  const options = { cwd: new URL('../..', import.meta.url), encoding: 'utf8' } as const
  const rounds = Array.from({ length: 9 }, () =>
    JSON.parse(execFileSync(process.execPath, ['--input-type=module', '-e', program], options))
  )
  const names = ['import', 'first startBroker() to an accepted produce', 'second startBroker() to an accepted produce']
  for (const [index, name] of names.entries())
    report(
      `${name}, ms`,
      rounds.map(times => times[index])
    )
}

async function scrape({ remote, writer, address, pid }: Scene): Promise<void> {
  const topics = Array.from({ length: 100 }, (_, index) => ({ name: `topic-${index}`, partitions: 100 }))
  for (const topic of topics) await createEach(remote, [topic])
  for (const { name } of topics) await writer.write({ ...RECORD, topic: name })
  await writer.flush()
  await pause(3000)
  const once = () => download(`${address}/metrics`)
  const before = cpuSecondsOf(pid)
  const times: number[] = []
  for (let i = 0; i < 21; i++) times.push(await timeOf(once))
  report('scrape of 10,000 partitions, ms', times)
  report('CPU of a scrape, ms', [((cpuSecondsOf(pid) - before) * 1000) / times.length])
  report('size of a scrape, MB', [(await once()).length / 1e6])
  const longest: number[] = []
  for (let i = 0; i < 21; i++) {
    let isDone = false
    void once().finally(() => {
      isDone = true
    })
    const waits: number[] = []
    while (!isDone) waits.push(await timeOf(() => download(`${address}/livez`)))
    longest.push(Math.max(...waits))
  }
  report('slowest /livez during a scrape, ms', longest)
}

async function idle({ address, pid }: Scene, page: Page): Promise<void> {
  for (const hash of [null, '#/', '#/topics/orders?view=live']) {
    if (hash !== null) await page.goto(`${address}/${hash}`)
    await pause(15_000)
    const before = cpuSecondsOf(pid)
    const seconds = (await timeOf(() => pause(30_000))) / 1000
    report(`idle broker with ${hash === null ? 'no page' : `the page ${hash}`}, % of a core`, [
      ((cpuSecondsOf(pid) - before) / seconds) * 100
    ])
  }
}

async function search({ writer, address }: Scene, page: Page): Promise<void> {
  await writer.write({ ...RECORD, value: Buffer.from('the oldest order') })
  for (let i = 1; i < 1_000_000; i++) await writer.write(RECORD)
  await writer.flush()
  await page.goto(`${address}/#/topics/orders?search=oldest`)
  const ms = await timeOf(() => page.getByText('the oldest order').waitFor({ timeout: 120_000 }))
  report('search through a million records, s', [ms / 1000])
}

/** Stock kafkajs names every partition in every fetch. The short wait makes the broker's idle CPU time negligible. */
async function fetchWithoutSession({ remote, bootstrap, pid }: Scene): Promise<void> {
  await createEach(remote, [{ name: 'idle', partitions: 1000 }])
  const kafka = new kafkajs.Kafka({ brokers: [bootstrap], logLevel: kafkajs.logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: 'costs', maxWaitTimeInMs: 10 })
  let fetches = 0
  consumer.on(consumer.events.FETCH, () => fetches++)
  await consumer.subscribe({ topic: 'idle' })
  await consumer.run({ eachBatch: async () => {} })
  await pause(10_000)
  const times: number[] = []
  for (let i = 0; i < 5; i++) {
    fetches = 0
    const before = cpuSecondsOf(pid)
    await pause(3000)
    times.push(((cpuSecondsOf(pid) - before) * 1000) / fetches)
  }
  await consumer.disconnect()
  report('CPU of a kafkajs fetch of 1,000 idle partitions, ms', times)
}

const PARTS: Readonly<Record<string, () => Promise<void> | void>> = {
  start,
  scrape: () => withBroker(scrape),
  idle: () => withBroker(scene => withPage(page => idle(scene, page))),
  search: () => withBroker(scene => withPage(page => search(scene, page))),
  fetch: () => withBroker(fetchWithoutSession)
}

for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PARTS)) {
  const part = PARTS[name]
  if (part === undefined) {
    process.stderr.write(`usage: node scripts/bench/costs.ts [${Object.keys(PARTS).join('] [')}]\n`)
    process.exit(2)
  }
  await part()
}
