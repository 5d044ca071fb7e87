// A broker runs where native packages have no binary, and shares its directory with no other broker.
import { join } from 'node:path'
import { test } from 'tap'
import { temporaryDirectory } from '../harness/directories.ts'
import { outputOf } from '../harness/processes.ts'

/** Takes a directory and patterns. Starts a broker without the binaries that match the first pattern, tries a second
 *  process for each other pattern, and ends without a stop. */
const PROGRAM = `
const [dataDirectory, missing, ...others] = process.argv.slice(2)
const { dlopen } = process
process.dlopen = (module, file) => {
  if (new RegExp(missing).test(file)) throw new Error('no binary')
  dlopen(module, file)
}
const { startBroker } = await import(${JSON.stringify(new URL('../../build/bin/entry.js', import.meta.url).href)})
const { execFileSync } = await import('node:child_process')
try {
  const broker = await startBroker({ dataDirectory, topics: ['orders:1'] })
  await broker.produce('orders', ['tea'])
  const answers = others.map(each => String(execFileSync(process.execPath, [process.argv[1], dataDirectory, each])))
  process.stdout.write([(await broker.records('orders')).length, ...answers].join(), () => process.exit())
} catch (error) {
  process.stdout.write(error.code ?? error.message)
}`

test('brokers with and without binaries exclude each other, and continue after each other', async t => {
  const root = temporaryDirectory({ 'broker.mjs': PROGRAM })
  const kinds = ['classic-level', '^$', '.']
  for (const [index, missing] of kinds.entries()) {
    const output = await outputOf([process.execPath, join(root, 'broker.mjs'), join(root, 'data'), missing, ...kinds])
    t.equal(output, `${index + 1},ERR_LOCKED,ERR_LOCKED,ERR_LOCKED`, `without ${missing}`)
  }
})
