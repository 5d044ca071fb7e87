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
  'docs/troubleshooting/restored-node.md': 'test/cluster/runbooks/restored-node.test.ts runs the steps on processes',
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
    prepare: startBroker,
    before: { 'moldau group describe': terminal => terminal.run(`${ORDERS} && ${BILLING}`) }
  },
  'docs/reference/multiple-cores.md': {
    prepare: async terminal =>
      terminal.write('server.properties', ['log.dirs=./four', 'listeners=PLAINTEXT://localhost:9092'])
  },
  'docs/reference/disks-and-durability.md': {
    async prepare(terminal) {
      const [directories = []] = settingsIn('docs/reference/disks-and-durability.md')
      await withOrders(terminal, directories.map(line => `--set ${withLocalPaths(line)}`).join(' '))
    }
  },
  'docs/reference/record-filters.md': { prepare: withOrders },
  'docs/reference/http-api.md': { prepare: withBilling },
  'docs/reference/quotas.md': { prepare: startBroker }
}
