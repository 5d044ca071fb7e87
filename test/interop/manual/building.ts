// The scenes of the guides in docs/building. They are played in reading order, after the README, and keep each other's files and data.
import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import {
  confluentBinding,
  confluentFolder,
  guidePackages,
  platformaticFolder,
  schemaClients,
  testRunners
} from '../frame/cache.ts'
import { blocksOf, CLONE } from './blocks.ts'
import { REBUILD } from './rebuild.ts'
import { type Scene, startBroker } from './stage.ts'
import type { Terminal } from './terminal.ts'

/** The page before may have left a broker with other settings. */
const INSTALLED: Scene = { prepare: startBroker }
/** With the data and the user `shop` from connect.md. */
const startSecuredAgain = (terminal: Terminal) => startBroker(terminal, 'moldau.properties')

/** Yesterday's range ends with an aborted transaction in one partition and with a marker in another. The third is empty. */
const TRANSACTIONS = `import { Kafka } from 'moldau/kafkajs'
const producer = new Kafka({ brokers: ['localhost:9092'] }).producer({ transactionalId: 'sales', idempotent: true })
await producer.connect()
const time = new Date()
time.setDate(time.getDate() - 1)
for (const [partition, end] of [[0, 'commit'], [0, 'abort'], [1, 'commit']]) {
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'sales', messages: [{ partition, value: end, timestamp: String(+time) }] })
  await transaction[end]()
}
await producer.disconnect()`

async function replayOtherTopics(terminal: Terminal): Promise<void> {
  await terminal.run('moldau topic delete sales && moldau topic create sales -p 3')
  assert.equal(await terminal.run('node replay.mjs'), '')
  await terminal.run('node --input-type=module', TRANSACTIONS)
  assert.equal(await terminal.run('node replay.mjs'), 'commit\ncommit\n')
}

export const BUILDING: Readonly<Record<string, Scene>> = {
  'docs/building/install.md': {
    prepare: async terminal =>
      terminal.write('server.properties', ['log.dirs=./other-data', 'listeners=PLAINTEXT://localhost:9092'])
  },
  'docs/building/connect.md': {
    prepare: terminal => terminal.stop('broker'),
    async after(terminal) {
      await startBroker(terminal)
      assert.equal(
        await terminal.run('moldau consume orders --to 1'),
        'order-0\n',
        "the README's record is still there"
      )
    }
  },
  'docs/building/produce.md': INSTALLED,
  'docs/building/consume.md': {
    ...INSTALLED,
    async after(terminal) {
      assert.match(await terminal.run('moldau group describe accounting'), /payments +0 +3 +3 /)
      assert.equal(await terminal.run('moldau consume payments-failed --exit'), 'not json\n')
    }
  },
  'docs/building/deploy.md': INSTALLED,
  'docs/building/replay.md': { ...INSTALLED, after: replayOtherTopics },
  'docs/building/rebuild.md': REBUILD,
  'docs/building/queues.md': INSTALLED,
  'docs/building/schemas.md': {
    needs: schemaClients.npm,
    async prepare(terminal) {
      await startBroker(terminal)
      terminal.write('basket.avsc', blocksOf('docs/building/schemas.md')[0]!.lines)
      terminal.link(dirname(schemaClients.npm), '@kafkajs')
    },
    async after(terminal) {
      assert.match(await terminal.run('curl -s localhost:9290/api/topics/baskets/records'), /item[\\":]+tea/)
      assert.match((await terminal.attempt('echo tea | moldau produce baskets')).stderr, /names no schema/)
    }
  },
  'docs/building/transactions.md': {
    ...INSTALLED,
    async after(terminal) {
      await terminal.run('echo milk | moldau produce purchases')
      terminal.start('program', 'node invoices.mjs')
      await terminal.waitFor('moldau consume invoices --exit | grep milk')
      await terminal.run("diff <(moldau consume invoices --exit) <(printf 'invoice for %s\\n' tea cake milk)")
    }
  },
  'docs/building/nestjs.md': {
    needs: join(guidePackages, 'installed'),
    async prepare(terminal) {
      await startSecuredAgain(terminal)
      terminal.link(guidePackages, '@nestjs', 'reflect-metadata', 'rxjs')
      terminal.link(CLONE, '@types', '.bin/tsc')
    }
  },
  'docs/building/other-clients.md': {
    needs: confluentBinding,
    async prepare(terminal) {
      await startSecuredAgain(terminal)
      terminal.link(platformaticFolder, '@platformatic')
      terminal.link(confluentFolder, '@confluentinc')
    }
  },
  'docs/building/testing.md': {
    needs: join(testRunners, 'node_modules/.bin/jest'),
    prepare: async terminal => terminal.link(testRunners, '.bin/jest'),
    async after(terminal) {
      terminal.write('shared.test.js', ["test('address', () => expect(process.env.KAFKA).toMatch(/:[0-9]+$/))"])
      await terminal.run(
        'jest shared --globalSetup ./jest.global-setup.mjs --globalTeardown ./jest.global-teardown.mjs'
      )
      await terminal.run('rm shared.test.js')
    }
  },
  'docs/building/ci.md': {
    prepare: async () => {},
    after: async terminal => assert.match(await terminal.run('npm test'), /(ok \d+ -|✔) a record comes back/)
  }
}
