// A broker in a worker thread, as under AVA and the thread pools of Vitest. Node.js unloads a thread's native packages
// when it ends, which ffi-rs and LevelDB do not survive.
import { join } from 'node:path'
import { test } from 'tap'
import { temporaryDirectory } from '../harness/directories.ts'
import { outputOf } from '../harness/processes.ts'

const ENTRY = JSON.stringify(new URL('../../build/bin/entry.js', import.meta.url).href)

/** Reports the number of records or the code of the failure, and the binaries that it has loaded. */
const THREAD = `
import { basename } from 'node:path'
import { parentPort, workerData } from 'node:worker_threads'
const binaries = new Set()
const { dlopen } = process
process.dlopen = (module, file) => {
  dlopen(module, file)
  binaries.add(basename(file).split('.')[0])
}
const { startBroker } = await import(${ENTRY})
const result = await startBroker({ ...workerData, topics: ['orders:1'] }).then(async broker => {
  const producer = broker.kafka().producer()
  await producer.connect()
  const messages = [{ value: 'tea'.repeat(100_000) }]
  for (const compression of [0, 1, 2, 3, 4]) await producer.send({ topic: 'orders', compression, messages })
  const { length } = await broker.records('orders')
  await broker.stop()
  return length
}, error => error.code)
parentPort.postMessage({ result, binaries: [...binaries] })`

const RUNNER = `
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
async function inThread(workerData) {
  const worker = new Worker(new URL('thread.mjs', import.meta.url), { workerData })
  const [[report]] = await Promise.all([once(worker, 'message'), once(worker, 'exit')])
  return report
}
const given = { dataDirectory: process.argv[2] }
const reports = [await inThread({}), await inThread(given), await inThread(given)]
const broker = await (await import(${ENTRY})).startBroker(given)
reports.push(await inThread(given), await inThread(given))
await broker.stop()
console.log(JSON.stringify(reports))`

/** These are linked so that they are never unloaded. */
const STAY_LOADED = ['crc32', 'lz4-napi', 'snappy']

test('threads run brokers one after the other, and leave the lock of the main thread alone', async t => {
  const root = temporaryDirectory({ 'thread.mjs': THREAD, 'runner.mjs': RUNNER })
  const output = await outputOf([process.execPath, join(root, 'runner.mjs'), join(root, 'data')])
  const reports: { result: unknown; binaries: string[] }[] = JSON.parse(output)
  t.strictSame(
    reports.map(each => each.result),
    [5, 5, 10, 'ERR_LOCKED', 'ERR_LOCKED']
  )
  t.strictSame(
    reports.flatMap(each => each.binaries).filter(name => !STAY_LOADED.includes(name)),
    []
  )
})
