// The scenes of the guides in docs/building.
import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import {
  cache,
  confluentBinding,
  guidePackages,
  platformaticFolder,
  schemaClients,
  testRunners
} from '../frame/cache.ts'
import { blocksOf, CLONE } from './blocks.ts'
import { REBUILD } from './rebuild.ts'
import { type Scene, startBroker, withBilling } from './stage.ts'
import type { Terminal } from './terminal.ts'

/** The secured broker, and the user `shop`. */
export const SECURED = blocksOf('docs/building/connect.md').slice(0, 2)
const INSTALLED: Scene = { prepare: terminal => startBroker(terminal, '--topic orders:3') }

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
  'docs/building/connect.md': { prepare: async () => {} },
  'docs/building/produce.md': INSTALLED,
  'docs/building/consume.md': {
    ...INSTALLED,
    async after(terminal) {
      assert.match(await terminal.run('moldau group describe billing'), /payments +0 +3 +3 /)
      assert.equal(await terminal.run('moldau consume payments-failed --exit'), 'not json\n')
    }
  },
  'docs/building/deploy.md': INSTALLED,
  'docs/building/replay.md': { prepare: withBilling, after: replayOtherTopics },
  'docs/building/rebuild.md': REBUILD,
  'docs/building/queues.md': INSTALLED,
  'docs/building/schemas.md': {
    needs: schemaClients.npm,
    async prepare(terminal) {
      terminal.write('order.avsc', blocksOf('docs/building/schemas.md')[0]!.lines)
      terminal.link(dirname(schemaClients.npm), '@kafkajs')
    },
    async after(terminal) {
      assert.match(await terminal.run('curl -s localhost:9094/api/topics/orders/records'), /item[\\":]+tea/)
      assert.match((await terminal.attempt('echo tea | moldau produce orders')).stderr, /names no schema/)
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
    continues: SECURED,
    async prepare(terminal) {
      terminal.write('package.json', ['{}'])
      terminal.link(guidePackages, '@nestjs', 'reflect-metadata', 'rxjs')
      terminal.link(CLONE, '@types', '.bin/tsc')
    }
  },
  'docs/building/other-clients.md': {
    needs: confluentBinding,
    continues: SECURED,
    async prepare(terminal) {
      terminal.link(platformaticFolder, '@platformatic', '.bin/node')
      terminal.link(join(cache, 'rdk'), '@confluentinc')
    },
    // Confluent's binding is compiled for the Node.js that runs the tests.
    before: { 'node confluent.mjs': terminal => terminal.run('rm node_modules/.bin/node') }
  },
  'docs/building/testing.md': {
    needs: join(testRunners, 'node_modules/.bin/jest'),
    prepare: async terminal => terminal.link(testRunners, '.bin/jest'),
    async after(terminal) {
      terminal.write('package.json', ['{}'])
      terminal.write('shared.test.js', ["test('address', () => expect(process.env.KAFKA).toMatch(/:[0-9]+$/))"])
      await terminal.run(
        'jest shared --globalSetup ./jest.global-setup.mjs --globalTeardown ./jest.global-teardown.mjs'
      )
    }
  },
  'docs/building/ci.md': {
    prepare: async terminal => terminal.write('package.json', ['{}']),
    after: async terminal => assert.match(await terminal.run('npm test'), /pass 1\n/)
  }
}
