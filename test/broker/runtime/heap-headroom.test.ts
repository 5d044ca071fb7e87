// The growth that is chosen for a heap, and its effect on V8's full collections in a separate process.
import { execFileSync, spawnSync } from 'node:child_process'
import { test } from 'tap'
import { growthPercent, HeapPressure, liveIn } from '../../../broker/runtime/heap-headroom.ts'

const MIB = 1024 * 1024

test('a small heap may grow by 80 MiB, and a large one may double', async t => {
  t.strictSame(
    [0, 10, 20, 30, 50, 80, 4000].map(mebibytes => growthPercent(mebibytes * MIB)),
    [500, 500, 400, 300, 200, 100, 100]
  )
})

test('compiled code does not end the small heap', async t => {
  const liveWith = (oldMib: number) => {
    const sizes = Object.entries({ new_space: 16, old_space: oldMib, code_space: 22, code_large_object_space: 2 })
    return liveIn(sizes.map(([name, mib]) => ({ space_name: name, space_used_size: mib * MIB })))
  }
  t.strictSame(liveWith(30), { bytes: 54 * MIB, isLittle: true })
  t.strictSame(liveWith(48), { bytes: 72 * MIB, isLittle: false })
})

/** Counts the full collections of a process whose live objects grow from about 20 MB by another 32 MB. The process
 *  begins with the lowest growth that V8 chooses by itself. */
function fullCollections(prelude: string, flags: readonly string[] = []): number {
  const source = `
    import { setFlagsFromString } from 'node:v8'
    import { keepHeapHeadroom } from '${new URL('../../../broker/runtime/heap-headroom.ts', import.meta.url)}'
    const turn = () => new Promise(setImmediate)
    const megabyte = () => Array.from({ length: 125 }, () => new Array(1000).fill(0))
    setFlagsFromString('--heap-growing-percent=10')
    ${prelude}
    globalThis.live = Array.from({ length: 16 }, megabyte)
    for (let n = 0; n < 3; n++) gc(), await turn(), await turn()
    for (let n = 0; n < 32; n++) live.push(megabyte()), await turn()`
  const args = [
    '--trace-gc',
    '--expose-gc',
    '--max-semi-space-size=4',
    ...flags,
    '--input-type=module',
    '--eval',
    source
  ]
  const output = execFileSync(process.execPath, args, { env: { ...process.env, NODE_OPTIONS: '' }, encoding: 'utf8' })
  // "testing" is the reason that V8 prints for a call of gc().
  return output.slice(output.lastIndexOf('testing')).split('Mark-Compact').length - 1
}

test('growth within the headroom causes no full collection, unless the command line sets the growth', async t => {
  t.ok(fullCollections('') > 0)
  t.equal(fullCollections('keepHeapHeadroom()'), 0)
  t.ok(fullCollections('keepHeapHeadroom()', ['--heap-growing-percent=10']) > 0)
})

test('the heap needs room while collections are frequent, and for a minute after that', async t => {
  const pressure = new HeapPressure()
  let nowMs = 0
  const after = (seconds: number, perSecond: number, isFull = false): boolean => {
    for (let n = 0; n < seconds * perSecond; n++) {
      nowMs += 1000 / perSecond
      pressure.collected(isFull, nowMs)
    }
    return pressure.needsRoom
  }
  t.strictSame(
    [after(600, 6), after(3, 15), after(600, 1), after(50, 0.2), after(20, 0.2)],
    [false, true, true, true, false]
  )
  t.strictSame([after(600, 0.2, true), after(2, 2, true)], [false, true])
})

test('the young generation stays small while collections are rare, and grows when they are frequent', async t => {
  const source = `
    import { getHeapSpaceStatistics } from 'node:v8'
    import * as heap from '${new URL('../../../broker/runtime/heap-headroom.ts', import.meta.url)}'
    const young = () => getHeapSpaceStatistics().find(each => each.space_name === 'new_space').space_size
    const kept = []
    const allocate = () => { for (let n = 0; n < 2000; n++) kept[n % 500] = new Array(500).fill(0) }
    heap.keepHeapHeadroom()
    heap.keepQuietHeapSmall()
    // Collections are reported only between turns of the event loop.
    const sizes = Array.from({ length: 11 }, () => (allocate(), young()))
    // The median, because the size briefly reaches 8 MiB near a full collection. Without the flags, it is 14 to 32 MiB.
    const quiet = sizes.sort((a, b) => a - b)[5]
    for (let n = 0; n < 2000 && young() < ${12 * MIB}; n++) allocate(), await new Promise(setImmediate)
    console.log(quiet <= ${2 * MIB}, young() >= ${12 * MIB})`
  const env = { ...process.env, NODE_OPTIONS: '', FORCE_COLOR: '0' }
  const ran = spawnSync(process.execPath, ['--input-type=module', '--eval', source], { env, encoding: 'utf8' })
  t.strictSame([ran.stdout.trim(), ran.stderr], ['true true', ''], 'and V8 knows all flags')
})

test('a thread has its own heap limit in a process with --max-old-space-size', async t => {
  const source = `
    import { getHeapStatistics } from 'node:v8'
    import { Worker } from 'node:worker_threads'
    import { enforceThreadHeaps } from '${new URL('../../../broker/runtime/thread.ts', import.meta.url)}'
    enforceThreadHeaps()
    console.log(getHeapStatistics().heap_size_limit > 2 ** 29)
    const program = 'console.log(require("node:v8").getHeapStatistics().heap_size_limit > 2 ** 29)'
    new Worker(program, { eval: true, execArgv: [], resourceLimits: { maxOldGenerationSizeMb: 96 } })`
  const env = { ...process.env, NODE_OPTIONS: '--max-old-space-size=600', FORCE_COLOR: '0' }
  const ran = spawnSync(process.execPath, ['--input-type=module', '--eval', source], { env, encoding: 'utf8' })
  t.strictSame([ran.stdout, ran.stderr], ['true\nfalse\n', ''])
})
