// Every `moldau` command for a running cluster, as a script would call it. Except for schemas, the commands use only
// Kafka's APIs, so this suite also passes with --kafka. --nodes 1 runs it on a single broker.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import { CLI } from '../../harness/processes.ts'
import { type Suite, type Target, until } from '../frame/suite.ts'

const PARTITIONS = 3
const CONTENTS = [null, '', 'text', 'line\nbreak\r\0', 'Plzeň 🌊', '{"id":7}', { base64: 'AP/+' }] as const

/** Runs commands. Names of topics and groups end with `@`, which stands for the tag of this run. */
class Shell {
  readonly #target: Target
  readonly records: number
  /** The timestamp of the first record. Each further record is one millisecond newer. */
  readonly firstMs = Date.now() - 3_600_000

  constructor(target: Target) {
    this.#target = target
    this.records = target.fast ? 3000 : 100_000
  }

  attempt(line: string, input?: string) {
    const args = line.replaceAll('@', `-${this.#target.tag}`).split(' ')
    return run(process.execPath, [CLI, ...args, '-b', this.#target.bootstrap], { input, cwd: this.#target.scratch })
  }

  async output(line: string, input?: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(line, input)
    assert.equal(code, 0, `moldau ${line}: ${stderr}${stdout.slice(0, 1000)}`)
    return stdout
  }

  async lines(line: string): Promise<string[]> {
    return (await this.output(line)).split('\n').slice(0, -1)
  }

  /** Repeats the command, because brokers learn of a change at different times. */
  async shows(line: string, wanted: RegExp): Promise<void> {
    await until(`${wanted} in the output of moldau ${line}`, 20_000, async () => {
      const { stdout, stderr } = await this.attempt(line)
      return wanted.test(stdout + stderr) || undefined
    })
  }
}

async function topics(shell: Shell): Promise<void> {
  await shell.output(`topic create source@ copy@ changed@ -p ${PARTITIONS}`)
  await shell.shows('topic list', /source-/)
  await shell.output('topic alter changed@ -p 5 -s retention.ms=2d')
  await shell.shows('topic describe changed@', /retention\.ms=172800000.*\n +4 /s)
  await shell.output('topic delete changed@')
  await shell.shows('topic describe changed@', /there is no topic/)
}

async function copy(shell: Shell): Promise<void> {
  const content = (index: number, digit: number) =>
    CONTENTS[Math.floor(index / CONTENTS.length ** digit) % CONTENTS.length]
  const sent = Array.from({ length: shell.records }, (_, index) => ({
    partition: index % PARTITIONS,
    timestamp: shell.firstMs + index,
    key: content(index, 0),
    value: index % 10_000 === 1 ? 'large'.repeat(100_000) : content(index, 1),
    headers: ['a', 'a', ''].slice(index % 4).map(key => ({ key, value: content(index, 2) }))
  }))
  await shell.output('produce source@ --json --same-partitions', sent.map(each => JSON.stringify(each)).join('\n'))
  await shell.output('produce copy@ --json --same-partitions', await shell.output('consume source@ --exit -o json'))
  const copies = await shell.lines('consume copy@ --exit -o json')
  assert.equal(copies.length, sent.length)
  for (const line of copies) {
    const { partition, offset, timestamp, key, value, headers } = JSON.parse(line)
    assert.deepEqual({ partition, timestamp, key, value, headers }, sent[offset * PARTITIONS + partition])
  }
}

async function replay(shell: Shell): Promise<void> {
  const [from, to] = [1000, 2000].map(ms => new Date(shell.firstMs + ms).toISOString())
  await shell.output(`replay source@ --from ${from} --to ${to} --into again@ --create`)
  const copies = await shell.lines('consume again@ --exit -o json')
  assert.equal(copies.length, 1000)
  assert.ok(copies.every(line => line.includes('moldau.replay.offset')))
}

async function groups(shell: Shell): Promise<void> {
  const consume = 'consume source@ -g billing@ --from start --exit -o json'
  assert.equal((await shell.lines(consume)).length, shell.records)
  await shell.shows('group list', /billing-/)
  await shell.shows('group describe billing@', /Empty, 0 members/)
  await shell.output('group seek billing@ --by -10')
  assert.equal((await shell.lines(consume)).length, 10 * PARTITIONS)
  await shell.output('group delete billing@')
  await shell.shows('group describe billing@', /there is no group/)
}

async function settings(shell: Shell): Promise<void> {
  for (const [of, name, value] of [
    ['topic:source@', 'retention.ms', 987_654_321],
    ['broker:1', 'log.cleaner.backoff.ms', 15_001],
    ['group:billing@', 'consumer.session.timeout.ms', 50_001]
  ]) {
    await shell.output(`config set ${of} ${name}=${value}`)
    await shell.shows(`config get ${of}`, new RegExp(`${name} +${value}`))
    await shell.output(`config delete ${of} ${name}`)
    await shell.shows(`config get ${of} --all`, new RegExp(`^${name} +(?!${value})\\d`, 'm'))
  }
}

async function schemas(shell: Shell, directory: string): Promise<void> {
  const file = join(directory, 'order.avsc')
  const save = (...fields: object[]): void =>
    writeFileSync(file, JSON.stringify({ type: 'record', name: 'Order', fields }))
  const id = { name: 'id', type: 'long' }
  const order = '{"id":9007199254740993}'
  save(id)
  await shell.output('topic create typed@')
  await shell.output('schema register typed@-value order.avsc')
  await shell.shows('topic list', /typed-/)
  await shell.output('produce typed@ --schema', `${order}\n{"id":2}`)
  assert.deepEqual(await shell.lines('consume typed@ --exit --decode --filter value.id>2'), [order])
  save(id, { name: 'total', type: 'double' })
  assert.equal((await shell.attempt('schema check typed@-value order.avsc')).code, 1)
  await shell.output('schema config typed@-value --compatibility forward')
  await shell.output('schema register typed@-value order.avsc')
  assert.match(await shell.output('schema diff typed@-value'), /^\+.*"total"/m)
  await shell.output('schema delete typed@-value 2')
  const exported = await shell.output('schema export')
  await shell.output('schema delete typed@-value --permanent')
  await shell.output('schema import -', exported)
  assert.match(await shell.output('schema list typed@-value --deleted'), /^ +1 .*\n +2 .*deleted$/m)
  assert.doesNotMatch(await shell.output('schema get typed@-value'), /total/)
}

async function state(shell: Shell): Promise<void> {
  await shell.shows('cluster', /running, controller/)
  await shell.shows('doctor', /^ok +this machine reaches every broker.*^ok +all replicas/ms)
  await shell.shows('features list', /metadata\.version/)
  await shell.output('features upgrade --dry-run')
}

export const commands: Suite = {
  name: 'commands',
  nodes: 3,
  settings: {
    'group.initial.rebalance.delay.ms': '0',
    'offsets.topic.num.partitions': '5',
    'moldau.schema.registry': 'on'
  },
  async run(target, checks) {
    const shell = new Shell(target)
    await checks.check('topic create, list, alter, describe and delete', () => topics(shell))
    await checks.check(`consume and produce copy ${shell.records} records without a change`, () => copy(shell), {
      limitMs: 180_000
    })
    await checks.check('replay copies the records between two times', () => replay(shell))
    await checks.check('consume in a group; group list, describe, seek and delete', () => groups(shell))
    await checks.check('config set, get and delete for a topic, a broker and a group', () => settings(shell))
    const ofSchemas = 'schema register, check, config, diff, export and import; produce and consume with a schema'
    if (target.kind !== 'moldau') checks.notApplicable(ofSchemas, 'only moldau has a schema registry')
    else await checks.check(ofSchemas, () => schemas(shell, target.scratch))
    await checks.check('cluster, doctor and features', () => state(shell))
  }
}
