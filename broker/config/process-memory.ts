// The memory that this process can use, and the defaults that are lower in a process with little memory.
import { availableParallelism, totalmem } from 'node:os'
import { type BrokerKey, brokerSettings } from './settings/table.ts'
import { BUILT_IN, type Given } from './sources/sources.ts'

export interface ProcessMemory {
  /** The limit of the old generation of the JavaScript heap. */
  readonly heapBytes: number
  /** All memory of the process: the limit of its control group, or the memory of the machine. */
  readonly totalBytes: number
}

/** What the operating system and Node.js report. */
export interface MemoryFacts {
  readonly machineBytes: number
  /** The limit of the control group (version 1 or 2). 0, or more than the machine has, if there is none. */
  readonly controlGroupBytes: number
  /** V8's heap_size_limit, which includes the young generation. */
  readonly heapSizeLimit: number
  /** NODE_OPTIONS, followed by the options on Node's command line. */
  readonly nodeOptions: string
  readonly cores: number
}

const MIB = 1024 * 1024
const YOUNG_GENERATION_BYTES = 48 * MIB
const CONNECTION_BYTES = 8 * 1024
/** With a larger heap, max.connections keeps Kafka's default, and the file descriptors limit the connections. */
const SMALL_HEAP_BYTES = 1024 * MIB

export function memoryFacts(): MemoryFacts {
  return {
    machineBytes: totalmem(),
    controlGroupBytes: process.constrainedMemory() ?? 0,
    heapSizeLimit: process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit,
    nodeOptions: [process.env.NODE_OPTIONS, ...process.execArgv].join(' '),
    cores: availableParallelism()
  }
}

/** `brokers` is moldau.brokers: these processes share the memory of the machine or container. */
export function processMemory(facts: MemoryFacts, brokers: string): ProcessMemory {
  const { machineBytes, controlGroupBytes, heapSizeLimit, nodeOptions, cores } = facts
  const processes = brokers === 'auto' ? cores : Math.max(1, Number(brokers) || 1)
  const totalBytes = Math.floor(Math.min(machineBytes, controlGroupBytes || machineBytes) / processes)
  // The size of the young generation differs between versions of Node.js, so the option is more exact.
  const option = [...nodeOptions.matchAll(/--max[-_]old[-_]space[-_]size=([1-9]\d*)/g)].at(-1)
  const oldBytes = option ? Number(option[1]) * MIB : heapSizeLimit - YOUNG_GENERATION_BYTES
  // Records, sockets and Node.js itself need memory outside of the heap.
  return { heapBytes: Math.floor(Math.min(oldBytes, heapSizeLimit, totalBytes / 2)), totalBytes }
}

/**
 * With the default settings, a node of this size has a budget of 480 MiB: 64 for Node.js and an idle broker, 128 for
 * requests, responses and the tail cache, 32 each for the cache of tiered storage and the key map of a compaction, 64
 * for a decompression, 80 for threads, and 80 for garbage. At half the size, the same parts would need 352 MiB.
 */
const SUPPORTED_MIB = 512

export function memoryWarnings({ totalBytes }: ProcessMemory): string[] {
  const mib = Math.floor(totalBytes / MIB)
  if (mib >= SUPPORTED_MIB) return []
  return [
    `a node has ${mib} MiB of memory here, and the smallest supported size is ${SUPPORTED_MIB} MiB; ` +
      'it may run out of memory under load, or when the web console or schemas are used'
  ]
}

const THREAD_HEAP_MB = { least: 96, most: 512 }

/** The heap of a further thread. A thread that needs more ends alone, before the system ends the whole process. */
export function threadHeapMb(heapBytes: number): number {
  return Math.max(THREAD_HEAP_MB.least, Math.min(THREAD_HEAP_MB.most, heapBytes / 2 / MIB))
}

/** Adds built-in values for the settings whose usual default is too large for `memory`. */
export function withDefaultsFor(memory: ProcessMemory, given: ReadonlyMap<string, Given>): ReadonlyMap<string, Given> {
  const { heapBytes, totalBytes } = memory
  const fitting: readonly (readonly [BrokerKey, number])[] = [
    ['moldau.memory.bytes', totalBytes / 4],
    ['socket.request.max.bytes', totalBytes / 4],
    ['moldau.tail.cache.bytes', totalBytes / 16],
    ['moldau.remote.cache.bytes', totalBytes / 16],
    ['log.cleaner.dedupe.buffer.size', totalBytes / 16],
    ['moldau.decompressed.batch.max.bytes', Math.max(MIB, totalBytes / 16)],
    ['moldau.transactions.memory.bytes', heapBytes / 16],
    ['max.connections', heapBytes < SMALL_HEAP_BYTES ? heapBytes / 8 / CONNECTION_BYTES : Number.POSITIVE_INFINITY]
  ]
  const values = new Map(given)
  for (const [key, most] of fitting) {
    if (given.has(key) || most >= Number(brokerSettings[key].defaultText)) continue
    values.set(key, { text: String(Math.floor(most)), origin: BUILT_IN })
  }
  return values
}
