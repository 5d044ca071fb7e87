// The scene of the README. Its program, console address and replay must work with a single broker, and with the cluster while
// any one node is dead.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CLONE } from './blocks.ts'
import { type Scene, startBroker } from './stage.ts'
import { type Terminal, withoutClientLog } from './terminal.ts'

const read = (name: string): string => readFileSync(join(CLONE, name), 'utf8')

export const README: Scene = {
  /** Stands in for a built clone. The launcher prints as it does on a terminal. */
  async prepare(terminal) {
    const { cluster } = JSON.parse(read('package.json')).scripts
    terminal.write('package.json', [JSON.stringify({ name: 'moldau', scripts: { cluster } })])
    terminal.write('scripts/run-build.cjs', [])
    terminal.write('scripts/moldau.cjs', [
      'process.stdout.isTTY = true',
      "process.env.NO_COLOR = '1'",
      `require('${CLONE}scripts/moldau.cjs')`
    ])
    await terminal.run(`ln -s '${CLONE}build' build`)
    await startBroker(terminal)
  },
  before: {
    'node scripts/moldau.cjs consume': checkAllWorks,
    async 'npm run cluster'(terminal) {
      await terminal.stop('program')
      await terminal.run('curl localhost:9094/api/topics')
      assert.match(
        await terminal.run('moldau dev --brokers 1 --data other', 'quit\n'),
        /another process uses port 9092/
      )
    }
  },
  async after(terminal) {
    const greeting = await terminal.prints('broker', /node scripts\/moldau\.cjs consume/)
    assert.doesNotMatch(greeting.split('is ready')[0]!, /node \d \|/)
    await kill(terminal, 1)
    for (const nodeId of [2, 3]) {
      terminal.type('broker', `start ${nodeId - 1}`)
      await terminal.prints('broker', new RegExp(`node ${nodeId - 1}: all its replicas are in sync`))
      await kill(terminal, nodeId)
    }
    const output = await terminal.stop('program')
    assert.doesNotMatch(output, /Crash/)
    assert.match(withoutClientLog(output), /^(consumed order-\d+\n)+$/)
    terminal.type('broker', 'quit')
    await terminal.prints('broker', /moldau has stopped/)
    assert.match((await terminal.attempt('node first.mjs')).stderr, /ECONNREFUSED/)

    // The reader leaves the clone for a project.
    await terminal.run('rm -r build scripts && echo {} > package.json')
  }
}

async function kill(terminal: Terminal, nodeId: number): Promise<void> {
  terminal.type('broker', `kill ${nodeId}`)
  await terminal.prints('broker', new RegExp(`node ${nodeId} was killed`))
  await checkAllWorks(terminal)
}

async function checkAllWorks(terminal: Terminal): Promise<void> {
  const consumed = new Set((await terminal.prints('program', /order-0/)).match(/order-\d+/g))
  await terminal.prints('program', new RegExp(`order-${Math.max(consumed.size + 1, 5)}\n`))
  const [, consoleUrl] = /<(http:\/\/localhost:\d+)>/.exec(read('README.md'))!
  assert.match(await terminal.run(`curl ${consoleUrl}/api/topics`), /orders/)
  assert.match(await terminal.run('moldau topic list'), /orders/)
  assert.match(await terminal.run('moldau consume orders --from 10m --exit'), /^order-0\n/)
}
