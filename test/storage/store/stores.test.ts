// The three stores keep the same contract. Also the faults of the store in memory, and the bad days of a directory.
import { execFileSync, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import type { OpenOptions } from '../../../broker/features/tiering/access/open-store.ts'
import { ascending } from '../../../storage/store/ascending.ts'
import { batchesOf } from '../../../storage/store/calls.ts'
import { MemoryStore } from '../../../storage/store/memory-store.ts'
import { RealTurnsClock, SimulatedClock } from '../../harness/clock.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { startMockS3 } from '../../harness/mock-s3.ts'
import { seededRandom } from '../../harness/random.ts'
import { missingTool } from '../../missing-tools.ts'
import { checkContract, listed } from './contract.ts'
import { opened } from './open.ts'

const X = [Buffer.from('x')]
const inDirectory = (t: Test, directory: string, options: Partial<OpenOptions> = {}) =>
  opened(t, { 'moldau.remote.store': `file:${directory}` }, options)

test('the store in memory keeps the contract', t =>
  t.resolves(checkContract(new MemoryStore({ clock: new SimulatedClock(), random: seededRandom(), pageSize: 4 }), 12)))

test('the store in a directory keeps the contract, and leaves no empty folder', async t => {
  const directory = temporaryDirectory()
  await checkContract(await inDirectory(t, directory), 5)
  const left = fs.readdirSync(directory, { recursive: true }).sort()
  t.strictSame(left, ['.moldau-temporary', 'a', join('a', 'b'), join('a', 'b', 'big.0-_')])
})

test('the store in S3 keeps the contract, under a prefix with special characters', async t => {
  const s3 = await startMockS3()
  t.teardown(() => s3.close())
  s3.pageSize = 4
  await checkContract(await opened(t, s3.settings("it's a+b/ü<=(1)")), 12)
  t.strictSame([...s3.objects.keys()], ["it's a+b/ü<=(1)/a/b/big.0-_"])
})

test('the faults of the store in memory', async t => {
  const clock = new SimulatedClock()
  const store = new MemoryStore({ clock, random: seededRandom() })
  const fails = async (faults: object, key: string) => {
    store.heal()
    Object.assign(store.faults, faults)
    await t.rejects(store.put(key, X), { code: 'ERR_REMOTE_STORE' })
    store.heal()
  }
  await fails({ down: 'refuses' }, 'down')
  await fails({ failures: 1 }, 'failed')
  await fails({ lostAnswers: 1 }, 'lost')
  await fails({ lateWrites: 1 }, 'late')
  await store.deleteObjects(['late'])
  t.strictSame([store.keys(), store.lateWrites], [['lost'], 1])
  await clock.advance(60_000)
  t.strictSame([store.keys(), store.lateWrites], [['late', 'lost'], 0])
  store.faults.damagedReads = 1
  t.strictNotSame(await store.get('lost'), X[0])
  t.strictSame(store.objects.get('lost'), X[0])
  t.strictSame(store.requests, { put: 4, get: 1, list: 0, delete: 1 })
})

test('a directory that is missing or not mounted is no empty store, and is not written to', async t => {
  const home = temporaryDirectory({ bare: {}, file: 'x' })
  const cases = {
    missing: /does not exist/,
    bare: /lacks the cluster's subdirectory owners; is it mounted/,
    file: /a file/
  }
  for (const [name, message] of Object.entries(cases)) {
    const store = await inDirectory(t, join(home, name), { knownFolder: () => 'owners' })
    for (const call of [
      () => store.get('a'),
      () => listed(store, 'a/'),
      () => store.put('a', X),
      () => store.deleteObjects(['a'])
    ])
      await t.rejects<unknown>(call(), { code: 'ERR_REMOTE_STORE', message })
  }
  t.strictSame(fs.readdirSync(home, { recursive: true }).sort(), ['bare', 'file'])
})

test('a key cannot leave the directory, and no temporary file stays', async t => {
  const home = temporaryDirectory({
    store: { '.moldau-temporary': { old: 'x', fresh: 'x' }, taken: { x: 'x' } },
    beside: 'x'
  })
  const temporary = join(home, 'store', '.moldau-temporary')
  fs.utimesSync(join(temporary, 'old'), 1, 1)
  const store = await inDirectory(t, join(home, 'store'))
  await t.rejects(store.get('../beside'), /no key of an object/)
  await t.rejects(store.deleteObjects(['../beside']), /no key of an object/)
  await t.rejects(store.put('taken', X), { code: 'ERR_REMOTE_STORE' })
  t.strictSame(fs.readdirSync(temporary), ['fresh'])
})

test('calls on a hanging mount end in time and leave threads for others', {
  skip:
    (process.platform === 'win32' && 'needs a named pipe in a directory') ||
    (spawnSync('mkfifo').error !== undefined && missingTool('mkfifo'))
}, async t => {
  const home = temporaryDirectory({ hangs: {}, works: {} })
  const pipe = join(home, 'hangs', 'pipe')
  execFileSync('mkfifo', [pipe])
  const clock = new RealTurnsClock()
  const store = await inDirectory(t, join(home, 'hangs'), { clock })
  const calls = Array.from({ length: 200 }, () => store.get('pipe').catch(error => error.message))
  await (await inDirectory(t, join(home, 'works'))).put('a', X)
  clock.advance(60_000)
  t.strictSame([...new Set(await Promise.all(calls))], [`${store.url}: cannot read pipe: no response within 60000 ms`])
  const writer = fs.openSync(pipe, 'r+')
  t.equal(await store.get('none'), null, 'it works again when the mount does')
  fs.unlinkSync(pipe)
  fs.closeSync(writer)
})

test('a listing in any order is sorted in several passes', async t => {
  const random = seededRandom()
  const names = [...new Set(Array.from({ length: 500 }, () => String(random.below(1000))))]
  async function* list() {
    yield* batchesOf(
      names.map(name => ({ name })),
      7
    )
  }
  const parts = await Array.fromAsync(ascending(list, '3', 20))
  t.strictSame(
    parts.flat().map(each => each.name),
    names.filter(name => name > '3').sort()
  )
  t.ok(parts.every(each => each.length < 40))
})
