// The scene of the README. Its program, console address and command must work with the cluster while any one node is
// dead, and with a single broker.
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
    terminal.write('scripts/build.mjs', [])
    terminal.write('scripts/moldau.cjs', [
      'process.stdout.isTTY = true',
      "process.env.NO_COLOR = '1'",
      `require('${CLONE}scripts/moldau.cjs')`
    ])
    await terminal.run(`ln -s '${CLONE}build' build`)
  },
  before: {
    async 'node scripts/moldau.cjs consume'(terminal) {
      await terminal.prints('program', /order-5\n/)
      await kill(terminal, 1)
    }
  },
  async after(terminal) {
    const greeting = await terminal.prints('broker', /node scripts\/moldau\.cjs consume/)
    assert.doesNotMatch(greeting.split('is ready')[0]!, /node \d \|/)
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

    await startBroker(terminal)
    await terminal.prints('broker', /readyz/)
    terminal.start('program', 'node first.mjs')
    await checkAllWorks(terminal)
    await terminal.run('curl localhost:9094/api/topics')
    assert.match(await terminal.run('moldau dev --brokers 1 --data other', 'quit\n'), /another process uses port 9092/)
  }
}

async function kill(terminal: Terminal, nodeId: number): Promise<void> {
  terminal.type('broker', `kill ${nodeId}`)
  await terminal.prints('broker', new RegExp(`node ${nodeId} was killed`))
  await checkAllWorks(terminal)
}

async function checkAllWorks(terminal: Terminal): Promise<void> {
  const consumed = new Set((await terminal.prints('program', /order-0/)).match(/order-\d+/g))
  await terminal.prints('program', new RegExp(`order-${consumed.size + 1}\n`))
  const [, consoleUrl] = /<(http:\/\/localhost:\d+)>/.exec(read('README.md'))!
  assert.match(await terminal.run(`curl ${consoleUrl}/api/topics`), /orders/)
  assert.match(await terminal.run('moldau topic list'), /orders/)
}
