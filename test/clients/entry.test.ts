// The package's entry point exports the functions of clients/index.ts, with and without the V8 code cache.
import { test } from 'tap'
import * as library from '../../clients/index.ts'
import { outputOf } from '../harness/processes.ts'

const PROGRAM = `
  import * as moldau from 'moldau'
  const broker = await moldau.startBroker({ topics: ['orders:1'] })
  const records = await broker.records('orders')
  const { code, stack } = await broker.records('missing').catch(error => error)
  await broker.stop()
  console.log(JSON.stringify({ names: Object.keys(moldau), records, code, isScript: stack.includes('whole.cjs') }))`

test('the package loads from the V8 code cache, and runs the same script if V8 rejects the cache', async t => {
  for (const flags of [[], ['--no-opt']]) {
    const stdout = await outputOf([process.execPath, ...flags, '--input-type=module', '-e', PROGRAM], {
      env: {}
    })
    t.strictSame(JSON.parse(stdout), {
      names: Object.keys(library),
      records: [],
      code: 'ERR_UNKNOWN_NAME',
      isScript: true
    })
  }
})
