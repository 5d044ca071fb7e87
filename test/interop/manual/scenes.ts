// The scene of each page that has commands. Those of the README and the reference are here.
import { BUILDING } from './building.ts'
import { README } from './readme.ts'
import { RUNNING } from './running.ts'
import {
  BILLING,
  ORDERS,
  type Scene,
  settingsIn,
  startBroker,
  startSecured,
  withBilling,
  withCluster,
  withLocalPaths,
  withOrders
} from './stage.ts'
import { TROUBLESHOOTING } from './troubleshooting.ts'

/** The pages whose commands need a container engine, Kubernetes or Apache Kafka, each with what runs them instead. */
export const RUN_ELSEWHERE: Readonly<Record<string, string>> = {
  'docs/troubleshooting/lost-majority.md': 'test/cluster/runbooks/quorum.test.ts runs the steps on processes',
  'docs/troubleshooting/quarantine.md': 'test/clients/commands/quarantine.test.ts runs the commands',
  'docs/running/docker.md': 'the suite container runs the entry of the image',
  'docs/reference/helm-chart.md': 'the suite chart runs the pods',
  'docs/running/kubernetes.md': 'the suite chart runs the pods'
}

export const SCENES: Readonly<Record<string, Scene>> = {
  'README.md': README,
  ...BUILDING,
  ...RUNNING,
  ...TROUBLESHOOTING,
  'docs/reference/backup-and-undelete.md': {
    async prepare(terminal) {
      await terminal.run('mkdir bucket')
      await withOrders(terminal, '--set moldau.remote.store=file://$PWD/bucket')
    }
  },
  'docs/reference/partition-reassignment.md': { prepare: withCluster },
  'docs/reference/commands.md': {
    async prepare(terminal) {
      await startBroker(terminal)
      terminal.write('orders.txt', ['customer-1:tea'])
      terminal.write('orders.csv', ['customer,item', 'customer-1,tea'])
      terminal.write('invoice.pdf', ['%PDF'])
    },
    before: {
      'moldau topic trim': async terminal => {
        // The first record after the trim is a day old, so later examples that read recent hours lack nothing.
        const old = `${JSON.stringify({ value: 'old', timestamp: Date.now() - 86_400_000 })}\n`
        await terminal.run('moldau produce orders --json -p 0', old.repeat(2))
        await terminal.run(`${ORDERS} -p 0 && moldau topic create copy documents -p 3 --if-not-exists`)
      },
      'moldau group describe': terminal => terminal.run(BILLING),
      'moldau transaction list': terminal =>
        terminal.run(`node -e "const { Kafka } = require('kafkajs')
          const producer = new Kafka({ brokers: ['localhost:9092'], logLevel: 0 }).producer({ transactionalId: 'billing-1', transactionTimeout: 600000 })
          producer.connect().then(() => producer.transaction())
            .then(open => open.send({ topic: 'orders', messages: [{ value: 'open' }] })).then(() => process.exit())"`),
      async 'moldau user add alice  '(terminal) {
        await startSecured(terminal)
        await terminal.run(ORDERS)
      },
      'moldau user add alice --save': terminal => terminal.run('moldau user delete alice'),
      'moldau user add alice --password-stdin': terminal => terminal.run('moldau user delete alice')
    }
  },
  'docs/reference/multiple-cores.md': {
    prepare: async terminal =>
      terminal.write('server.properties', ['log.dirs=./four', 'listeners=PLAINTEXT://localhost:9092'])
  },
  'docs/reference/disks-and-durability.md': {
    async prepare(terminal) {
      const [directories = []] = settingsIn('docs/reference/disks-and-durability.md')
      await withOrders(terminal, directories.map(line => `--set ${withLocalPaths(line)}`).join(' '))
    },
    before: {
      // A single broker has no unclean election. Cut records are ordinary segment files, so a copy stands in for them.
      'moldau dump /var/lib/moldau/orders-0.cut': terminal =>
        terminal.run(withLocalPaths('cp -r /disk2/moldau/orders-0 /var/lib/moldau/orders-0.cut000001-stray'))
    }
  },
  'docs/reference/record-filters.md': { prepare: withOrders },
  'docs/reference/http-api.md': { prepare: withBilling },
  'docs/reference/quotas.md': { prepare: startBroker }
}
