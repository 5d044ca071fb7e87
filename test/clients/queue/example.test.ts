// The queue example in the documentation prints exactly the output that the documentation shows.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { TestProgram } from '../../harness/processes.ts'
import { brokerWith, run } from '../commands/command-process.ts'
import { LIMIT_MS, QUEUE_SETTINGS } from './stage.ts'

const BLOCK = /<!-- queue -->.*?<!-- \/queue -->/gs
const PARTS = /```js\n(?<program>.*?)```.*printf '(?<input>.*?)'.*\$ node worker.mjs[^\n]*\n(?<output>.*?)```/s

test('the documentation shows the actual output of its queue example', async t => {
  const blocks = readFileSync('docs/building/queues.md', 'utf8').match(BLOCK) ?? []
  const { program = '', input = '', output } = PARTS.exec(blocks[0] ?? '')?.groups ?? {}
  const { broker } = await brokerWith(t, { jobs: 1 }, { settings: QUEUE_SETTINGS })
  await run(broker, ['produce', 'jobs'], input.replaceAll('\\n', '\n'))
  const worker = new TestProgram([process.execPath, '--input-type=module', '-e', program], {
    env: { MOLDAU_BOOTSTRAP: broker.bootstrap }
  })
  await broker.caughtUp('kitchen', { timeoutMs: LIMIT_MS })
  t.equal((await worker.stop()).out, output)
})
