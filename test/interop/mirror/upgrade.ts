// Upgrades a cluster of release 0.3.0 node by node while its mirrors copy a few records a second. With mixed versions, each
// command works, or names the node to upgrade and changes nothing. Node 1 goes last, because it follows the source's topics.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import type { MirrorStatus } from '../../../clients/admin/mirror/status.ts'
import type { RunningBroker } from '../../../clients/index.ts'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere } from '../../../clients/launch/processes/layout.ts'
import { pause } from '../../../clients/pause.ts'
import { parseAddresses } from '../../../clients/remote/addresses.ts'
import { Remote } from '../../../clients/remote/remote.ts'
import { RecordWriter } from '../../../clients/remote/writer.ts'
import { run } from '../../../scripts/kafka/process.ts'
import { startBroker } from '../../harness/brokers.ts'
import { CLI } from '../../harness/processes.ts'
import { eventually } from '../../harness/waiting.ts'
import { notBuilt } from '../../missing-tools.ts'
import { programOf, RELEASES } from '../frame/cache.ts'
import { createTopics } from '../frame/cluster-requests.ts'
import { checkHealth } from '../frame/health.ts'
import type { Checks, Suite } from '../frame/suite.ts'

const RELEASED = programOf(RELEASES['0.3.0'])
const SETTINGS = { 'moldau.mirror.refresh.interval.ms': 500, 'offsets.topic.num.partitions': 3 }
const PARTITIONS = 3
const WRITE_EVERY_MS = 1000
const LIMIT_MS = 180_000
/** The topics of each mirror. `old` and `new` are promoted under such a controller, and `main` outlasts the upgrade. */
const MIRRORS = { main: ['orders', 'invoices'], old: ['old'], new: ['new'] }
const TOPICS = Object.values(MIRRORS).flat()
const NAMES_OLD_NODE = /broker [12] runs 0\.3\.0.*upgrade it/

export const mirrorUpgrade: Suite = {
  name: 'mirror-upgrade',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return checks.notApplicable('all', 'it needs clusters of moldau')
    if (!existsSync(RELEASED)) return checks.skip('all', notBuilt('releases'))
    const set = Object.entries(SETTINGS).map(each => each.join('='))
    const nodes = await layOutAnywhere({ directory: scratch, brokers: 3, set })
    const source = await startBroker({ settings: SETTINGS })
    const standby = await startBroker({ settings: SETTINGS })
    await createTopics(source.bootstrap, TOPICS, PARTITIONS)
    const released = new LocalCluster({ nodes, command: [process.execPath, RELEASED] })
    const current = new LocalCluster({ nodes, command: [process.execPath, CLI] })
    const [first, , last] = nodes.map(({ host, port }) => new Shell(`${host}:${port}`)) as [Shell, Shell, Shell]
    const remote = await Remote.connect({ addresses: parseAddresses(source.bootstrap, 'the source') })
    const writers = new Map(TOPICS.map(topic => [topic, startWriter(remote, topic)]))
    try {
      await play({ source, standby, released, current, first, last, writers }, checks)
      await checkHealth({ bootstrap: current.bootstrap, httpAddresses: [] }, scratch, checks)
    } finally {
      await Promise.allSettled(Array.from(writers.values(), stop => stop()))
      remote.close()
      await Promise.all([released.kill(), current.kill(), standby.stop(), source.stop()])
    }
  }
}

interface Stage {
  readonly source: RunningBroker
  /** Has a second copy, and becomes the new source. */
  readonly standby: RunningBroker
  readonly released: LocalCluster
  readonly current: LocalCluster
  /** At node 1 and at node 3. */
  readonly first: Shell
  readonly last: Shell
  readonly writers: ReadonlyMap<string, () => Promise<string[]>>
}

type Check = (name: string, body: () => Promise<unknown>) => Promise<boolean>

async function play(stage: Stage, checks: Checks): Promise<void> {
  const { source, standby, released, current, first, last } = stage
  const check: Check = (name, body) => checks.check(name, body, { limitMs: LIMIT_MS })
  const restart = async (nodeId: number, as: LocalCluster): Promise<void> => {
    await released.process(nodeId).stop()
    await as.process(nodeId).start()
    await eventually(() => current.inSync(), Boolean, { what: 'the replicas', limitMs: LIMIT_MS })
    await last.whenCopying('main')
  }
  await released.start()
  for (const [name, topics] of Object.entries(MIRRORS))
    await new Shell(first.address, RELEASED).succeeds(
      `mirror create ${name} --from ${source.bootstrap} --topics ${topics}`
    )
  await new Shell(standby.bootstrap).succeeds(`mirror create spare --from ${source.bootstrap} --topics orders,invoices`)
  await first.whenCopying('main')

  await restart(3, current)
  await check('a node of 0.3.0 is the controller', async () => assert.notEqual(await current.controller(), 3))
  await whileMixed(stage, 'old', check)

  await restart(2, current)
  await released.process(1).stop()
  await check('promote --topics is refused while the last node of 0.3.0 is stopped', () =>
    last.refuses('mirror promote main --topics invoices --now --yes', NAMES_OLD_NODE)
  )
  await restart(1, released)
  await check('an upgraded node is the controller', async () => assert.notEqual(await current.controller(), 1))
  await whileMixed(stage, 'new', check)

  await restart(1, current)
  await afterUpgrade(stage, check)
}

async function whileMixed(stage: Stage, age: 'old' | 'new', check: Check): Promise<void> {
  const { source, standby, first, last } = stage
  const under = `${age} controller`
  await check(`${under}: the status command of 0.3.0 works`, async () => {
    assert.match(await new Shell(last.address, RELEASED).succeeds('mirror status main'), /orders +3 /)
  })
  await check(`${under}: verify is refused`, () => last.refuses('mirror verify main', NAMES_OLD_NODE))
  await check(`${under}: promote --topics is refused`, () =>
    last.refuses('mirror promote main --topics invoices', NAMES_OLD_NODE)
  )
  await check(`${under}: create --reverse is refused`, async () => {
    const line = `mirror create back --from ${standby.bootstrap} --topics orders --reverse`
    await first.refuses(line, /upgrade it/)
    await last.refuses(line, NAMES_OLD_NODE)
  })
  await last.succeeds('mirror pause main')
  for (const [which, shell] of Object.entries({ old: first, new: last })) {
    await check(`${under}: update --new-source is refused at the ${which} broker, and changes nothing`, async () => {
      const before = (await shell.status('main')).mirror.settings.from
      await shell.refuses(`mirror update main --new-source --from ${standby.bootstrap}`, NAMES_OLD_NODE)
      assert.deepEqual((await shell.status('main')).mirror.settings.from, before)
    })
  }
  await last.succeeds('mirror resume main')
  await check(`${under}: promote works, and warns that there is no way back`, async () => {
    const output = await promote(stage, age, age)
    await source.produce(age, [{ value: 'late' }])
    assert.match(output, /warning: .*runs 0\.3\.0.*cannot be reversed/)
    const back = `mirror create back --from ${last.address} --topics ${age} --reverse --dry-run`
    assert.match(await new Shell(source.bootstrap).succeeds(back), /cannot be reversed: .*0\.3\.0/)
  })
}

async function afterUpgrade(stage: Stage, check: Check): Promise<void> {
  const { source, standby, last, writers } = stage
  await check('upgraded: verify finds no difference', () => last.succeeds('mirror verify main'))
  await check('upgraded: one topic is promoted and reversed', async () => {
    await promote(stage, 'main --topics invoices', 'invoices')
    const shell = new Shell(source.bootstrap)
    await shell.succeeds(`mirror create back --from ${last.address} --topics invoices --reverse`)
    const hasArrived = (values: string[]): boolean => values.includes('own')
    await eventually(() => shell.values('invoices'), hasArrived, { limitMs: LIMIT_MS, pauseMs: 500 })
  })
  await check('upgraded: the mirror goes on with a new source, and is promoted', async () => {
    await last.succeeds('mirror pause main')
    await pause(PARTITIONS * WRITE_EVERY_MS)
    await writers.get('orders')!()
    await new Shell(standby.bootstrap).whenCopying('spare')
    await last.succeeds(`mirror update main --new-source --from ${standby.bootstrap}`)
    await last.succeeds('mirror resume main')
    await promote(stage, 'main', 'orders')
  })
  await check('each topic has all records from before its promotion, its own, and no others', async () => {
    for (const [topic, stop] of writers) assert.deepEqual(await last.values(topic), [...(await stop()), 'own'].sort())
  })
}

/** Moves the producer of the topic, which writes one record here. Returns the output of the promotion. */
async function promote({ last, writers }: Stage, what: string, topic: string): Promise<string> {
  await writers.get(topic)!()
  const output = await last.succeeds(`mirror promote ${what} --yes`)
  await last.succeeds(`produce ${topic}`, 'own\n')
  return output
}

/** The result stops the writer, and returns its values. */
function startWriter(remote: Remote, topic: string): () => Promise<string[]> {
  let isStopped = false
  const write = async (): Promise<string[]> => {
    const values: string[] = []
    const writer = await RecordWriter.open(remote)
    while (!isStopped) {
      const value = `${topic}-${values.length}`
      await writer.write({
        topic,
        partition: values.length % PARTITIONS,
        key: null,
        value: Buffer.from(value),
        headers: []
      })
      await writer.flush()
      values.push(value)
      await pause(WRITE_EVERY_MS)
    }
    return values
  }
  const written = write()
  // The check that stops the writer reports its failure.
  written.catch(() => {})
  return () => {
    isStopped = true
    return written
  }
}

/** Runs commands against one broker. */
class Shell {
  readonly address: string
  readonly #program: string

  constructor(address: string, program = CLI) {
    this.address = address
    this.#program = program
  }

  async succeeds(line: string, input = ''): Promise<string> {
    const { code, stdout, stderr } = await this.#run(line, input)
    assert.equal(code, 0, `${line}: ${stdout}${stderr}`)
    return stdout
  }

  async refuses(line: string, reason: RegExp): Promise<void> {
    const { code, stdout, stderr } = await this.#run(line)
    assert.ok(code !== 0 && reason.test(stderr), `${line}: status ${code}: ${stdout}${stderr}`)
  }

  async status(name: string): Promise<MirrorStatus> {
    return JSON.parse(await this.succeeds(`mirror status ${name} --output json`))
  }

  async whenCopying(name: string): Promise<void> {
    const isCurrent = ({ state, lagRecords, topics }: MirrorStatus): boolean =>
      state === 'copying' && lagRecords === 0 && topics.length > 0
    await eventually(() => this.status(name), isCurrent, { what: `mirror ${name}`, limitMs: LIMIT_MS, pauseMs: 500 })
  }

  /** Sorted. */
  async values(topic: string): Promise<string[]> {
    return (await this.succeeds(`consume ${topic} --exit`)).trim().split('\n').sort()
  }

  #run(line: string, input = '') {
    return run(process.execPath, [this.#program, ...line.split(' '), '-b', this.address], { input, limitMs: LIMIT_MS })
  }
}
