// Takes pictures of the console. By default, only the one in the README. With --all, all views of several clusters, to
// look at after a change.
//   node scripts/examples/console-pictures.ts               writes docs/console.png
//   node scripts/examples/console-pictures.ts --all DIR     writes all views, wide and narrow, light and dark
//   node scripts/examples/console-pictures.ts --all DIR --only busy,empty
import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { type Browser, chromium } from 'playwright-core'
import { pause } from '../../clients/cluster/pause.ts'
import { LocalCluster } from '../../clients/launch/processes/cluster.ts'
import { layOutAnywhere } from '../../clients/launch/processes/layout.ts'
import { parseAddresses } from '../../clients/operations/requests/addresses.ts'
import { GroupMember } from '../../clients/operations/requests/group-member.ts'
import { boundsOf } from '../../clients/operations/requests/places.ts'
import { Remote } from '../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../clients/operations/requests/writer.ts'
import { createEach } from '../../clients/operations/topics.ts'

interface Scene {
  readonly brokers: number
  /** Writes the data that the pictures show. Returns a function that stops further writes. */
  readonly fill: (remote: Remote, cluster: LocalCluster) => Promise<() => Promise<void>>
  readonly views: Readonly<Record<string, string>>
  /** Time to wait before the pictures, because rates and trends need several measurements. */
  readonly settleMs: number
}

const { values } = parseArgs({
  options: { all: { type: 'string' }, only: { type: 'string' } }
})
const PROGRAM = process.env.CHROMIUM ?? '/usr/bin/chromium'
const COMMAND = fileURLToPath(new URL('../../build/bin/moldau.cjs', import.meta.url))
const PICTURE = fileURLToPath(new URL('../../docs/console.png', import.meta.url))
const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const CITIES = ['Praha', 'Plzeň', 'Brno', 'Ostrava', 'Olomouc']

/** Writes customer orders with timestamps from yesterday until now, and continues to write new ones. Three groups read
 *  the orders, and one group is behind. */
async function busy(remote: Remote): Promise<() => Promise<void>> {
  await createEach(remote, [
    { name: 'orders', partitions: 6 },
    { name: 'payments', partitions: 3 },
    { name: 'customers', partitions: 3, settings: [{ name: 'cleanup.policy', value: 'compact' }] },
    { name: 'page-views', partitions: 12 }
  ])
  const writer = await RecordWriter.open(remote, { compression: 'lz4' })
  let number = 0
  const write = async (topic: string, timestamp: number): Promise<void> => {
    const customer = (number * 7) % 50
    const order = {
      order: 10_000 + number++,
      customer: { id: customer, city: CITIES[customer % CITIES.length] },
      items: [{ sku: `A-${customer}`, count: 1 + (number % 3) }],
      total: 10 + ((number * 13) % 400)
    }
    const headers = [{ key: 'source', value: Buffer.from(number % 2 === 0 ? 'web' : 'app') }]
    await writer.write({
      topic,
      key: Buffer.from(`customer-${customer}`),
      value: Buffer.from(JSON.stringify(order)),
      headers,
      timestamp
    })
  }
  const start = Date.now() - 26 * HOUR_MS
  for (let i = 0; i < 20_000; i++) await write('orders', start + i * 4680)
  for (let i = 0; i < 5000; i++) await write('customers', Date.now())
  for (let i = 0; i < 60_000; i++) await write(i % 4 === 0 ? 'payments' : 'page-views', Date.now())
  await writer.flush()
  const members = await Promise.all(
    ['billing', 'billing', 'shipping', 'analytics'].map(group => GroupMember.open(remote, group, ['orders']))
  )
  const ended = new AbortController()
  const followed = members.map((member, index) => follow(remote, member, index === 3 ? 2500 : null, ended.signal))
  let isOver = false
  const producing = (async () => {
    while (!isOver) {
      const records = 40 + 15 * Math.sin(Date.now() / 8000)
      for (let i = 0; i < records; i++) await write(i % 5 === 0 ? 'orders' : 'page-views', Date.now())
      await pause(60)
    }
    await writer.flush()
  })()
  return async () => {
    isOver = true
    ended.abort()
    await Promise.all([producing, ...followed])
    await Promise.all(members.map(each => each.leave()))
  }
}

/** A group member that stays at one offset, or at the end of its partitions if `offset` is null. */
async function follow(remote: Remote, member: GroupMember, offset: number | null, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const { partitions, ended } = await member.join()
    while (!signal.aborted && !ended.aborted) {
      const bounds = await boundsOf(remote, partitions)
      for (const { topic, partition, end } of bounds) member.position({ topic, partition, offset: offset ?? end })
      await member.commit()
      await pause(300)
    }
  }
}

const TOPIC = '#/topics/orders'
const SCENES: Readonly<Record<string, Scene>> = {
  empty: {
    brokers: 1,
    fill: async () => async () => {},
    views: { overview: '', topics: '#/topics', groups: '#/groups' },
    settleMs: 1500
  },
  busy: {
    brokers: 3,
    fill: busy,
    views: {
      overview: '',
      topics: '#/topics',
      topic: TOPIC,
      found: `${TOPIC}?search=value.customer.id%3D7`,
      columns: `${TOPIC}?columns=value.order,value.customer.city,value.total,header:source`,
      live: `${TOPIC}?view=live`,
      partitions: `${TOPIC}/partitions`,
      settings: `${TOPIC}/settings`,
      groups: '#/groups',
      group: '#/groups/analytics'
    },
    settleMs: 50_000
  },
  'one-down': {
    brokers: 3,
    fill: async (remote, cluster) => {
      const end = await busy(remote)
      await cluster.process(3).kill()
      return end
    },
    views: { overview: '', topics: '#/topics', partitions: `${TOPIC}/partitions` },
    settleMs: 15_000
  },
  many: {
    brokers: 1,
    fill: async remote => {
      const names = Array.from({ length: 2000 }, (_, index) => `service-${index % 40}.events-${index}`)
      await createEach(
        remote,
        names.map(name => ({ name, partitions: 4 }))
      )
      await createEach(remote, [{ name: 'wide', partitions: 2000 }])
      return async () => {}
    },
    views: { overview: '', topics: '#/topics', partitions: '#/topics/wide/partitions', wide: '#/topics/wide' },
    settleMs: 4000
  }
}

async function shoot(browser: Browser, name: string, directory: string, only?: readonly string[]): Promise<void> {
  const scene = SCENES[name]
  if (scene === undefined) throw new Error(`there is no scene ${name}; there are ${Object.keys(SCENES).join(', ')}`)
  const data = mkdtempSync(join(tmpdir(), 'moldau-pictures-'))
  const nodes = await layOutAnywhere({ directory: data, brokers: scene.brokers, withConsole: true })
  const cluster = new LocalCluster({ nodes, command: [process.execPath, COMMAND] })
  let end = async (): Promise<void> => {}
  try {
    await cluster.start()
    const remote = await Remote.connect({ addresses: parseAddresses(cluster.bootstrap, 'pictures') })
    end = await scene.fill(remote, cluster)
    const address = `http://localhost:${nodes[0]?.consolePort}`
    const warm = await browser.newPage()
    await warm.goto(address)
    await warm.waitForTimeout(scene.settleMs)
    for (const [view, hash] of Object.entries(scene.views)) {
      if (only?.includes(view) === false) continue
      for (const [width, scheme] of SIZES) {
        const page = await browser.newPage({
          viewport: { width, height: width < 500 ? 800 : 900 },
          colorScheme: scheme
        })
        await page.goto(`${address}/${hash}`)
        await page.waitForTimeout(view === 'live' ? 3500 : 1500)
        await page.screenshot({ path: join(directory, `${name}-${view}-${width}-${scheme}.png`), fullPage: true })
        await page.close()
      }
    }
    await warm.close()
    await end()
    remote.close()
  } finally {
    await cluster.kill()
    rmSync(data, { recursive: true, force: true })
  }
}

const SIZES: readonly (readonly [number, 'light' | 'dark'])[] =
  values.all === undefined
    ? [[1100, 'light']]
    : [
        [1280, 'light'],
        [375, 'dark']
      ]

const browser = await chromium.launch({ executablePath: PROGRAM, args: ['--no-sandbox'] })
if (values.all === undefined) {
  const directory = mkdtempSync(join(tmpdir(), 'moldau-picture-'))
  await shoot(browser, 'busy', directory, ['overview'])
  copyFileSync(join(directory, 'busy-overview-1100-light.png'), PICTURE)
  rmSync(directory, { recursive: true })
  process.stdout.write(`${PICTURE}\n`)
} else {
  mkdirSync(values.all, { recursive: true })
  for (const name of values.only?.split(',') ?? Object.keys(SCENES)) await shoot(browser, name, values.all)
}
await browser.close()
process.exit(0)
