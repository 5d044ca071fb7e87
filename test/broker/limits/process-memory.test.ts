// How a broker finds its memory, and the defaults and limits that follow from it.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { type MemoryFacts, processMemory } from '../../../broker/config/process-memory.ts'
import { limitsOf } from '../../../broker/limits/limits.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'

const MIB = 1024 * 1024
const LARGE: MemoryFacts = {
  machineBytes: 16_384 * MIB,
  controlGroupBytes: 0,
  heapSizeLimit: 4144 * MIB,
  nodeOptions: '',
  cores: 8
}
const SIZES = [
  'moldau.memory.bytes',
  'moldau.tail.cache.bytes',
  'log.cleaner.dedupe.buffer.size',
  'moldau.transactions.memory.bytes',
  'moldau.decompressed.batch.max.bytes'
] as const

test('the heap and the total follow the heap limit, the control group and the number of brokers', async t => {
  const found = (facts: Partial<MemoryFacts>, brokers = '1'): number[] =>
    Object.values(processMemory({ ...LARGE, ...facts }, brokers)).map(bytes => bytes / MIB)
  t.strictSame(found({}), [4096, 16_384])
  t.strictSame(found({ controlGroupBytes: 512 * MIB }), [256, 512])
  t.strictSame(found({ controlGroupBytes: 2 ** 63 }), [4096, 16_384], 'version 1 reports no limit as a huge number')
  const nodeOptions = '--max-old-space-size=999 --max_old_space_size=128'
  t.strictSame(found({ heapSizeLimit: 320 * MIB, nodeOptions }), [128, 16_384])
  t.strictSame(
    [found({}, '4'), found({}, 'auto')],
    [
      [2048, 4096],
      [1024, 2048]
    ]
  )
})

test('defaults shrink in a small container, and given values stay', async t => {
  const sizes = (facts: MemoryFacts, ...set: string[]): number[] => {
    const { config } = loadConfig({ set }, facts)
    return SIZES.map(key => config.get(key) / MIB)
  }
  const small = { ...LARGE, controlGroupBytes: 256 * MIB }
  t.strictSame(sizes(LARGE), [256, 64, 128, 256, 100])
  t.strictSame(
    [LARGE, small].map(facts => loadConfig({}, facts).config.get('max.connections')),
    [2 ** 31 - 1, 2048]
  )
  t.strictSame(sizes(small), [64, 16, 16, 8, 16])
  t.strictSame(sizes(small, `moldau.memory.bytes=${99 * MIB}`, `moldau.heap.bytes=${64 * MIB}`), [99, 16, 16, 4, 16])
})

test('docs/reference/limits.md has a row for every limit', async t => {
  const limits = limitsOf({ config: loadConfig({}, LARGE).config, clock: systemClock, logger: { warn: () => {} } })
  const rows = [...readFileSync('docs/reference/limits.md', 'utf8').matchAll(/^\| `([a-z-]+)` \|/gm)].map(row => row[1])
  t.strictSame(rows.sort(), Object.keys(limits).sort())
})

test('by default, one request takes at most a quarter of a small container', async t => {
  const largest = (mib: number): number =>
    loadConfig({}, { ...LARGE, controlGroupBytes: mib * MIB }).config.get('socket.request.max.bytes') / MIB
  t.strictSame([128, 512].map(largest), [32, 100])
})

test('there is a warning below 512 MiB for each node, whatever the heap is', async t => {
  const warningsOf = (facts: Partial<MemoryFacts>, ...set: string[]) =>
    loadConfig({ set }, { ...LARGE, ...facts }).warnings
  t.match(warningsOf({ controlGroupBytes: 256 * MIB }).join(), /has 256 MiB .* is 512 MiB/)
  t.strictSame(warningsOf({ controlGroupBytes: 512 * MIB }), [])
  t.strictSame(warningsOf({ nodeOptions: '--max-old-space-size=128' }, `moldau.heap.bytes=${64 * MIB}`), [])
})
