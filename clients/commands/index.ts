// The commands for a cluster. Each is loaded when it is used, so that `moldau start` loads none of them.
import type { Command } from 'commander'

interface Definition {
  readonly name: string
  readonly description: string
  /** Loads the module of the command. Its `define` adds arguments, options and the action. */
  readonly load: () => Promise<{ define(command: Command): void }>
}

export const COMMANDS: readonly Definition[] = [
  {
    name: 'topic',
    description:
      'List, describe, create, alter, trim, delete or undelete topics; move their replicas and elect leaders.',
    load: () => import('./topic.ts')
  },
  {
    name: 'group',
    description: 'List, describe, configure or delete consumer groups and queues; show lag, reset offsets.',
    load: () => import('./groups/group.ts')
  },
  {
    name: 'transaction',
    description: 'List open transactions, or abort one.',
    load: () => import('./transaction.ts')
  },
  {
    name: 'schema',
    description: 'List, get, register, check, compare or delete schemas; export or import a registry.',
    load: () => import('./schemas/schema.ts')
  },
  {
    name: 'secure',
    description:
      'Enable TLS, SASL authentication and ACLs: create certificates and an administrator, and update the settings.',
    load: () => import('./security/secure.ts')
  },
  {
    name: 'user',
    description: 'List, add or delete users for SASL/SCRAM authentication.',
    load: () => import('./security/user.ts')
  },
  {
    name: 'acl',
    description: 'List, add, remove or check the permissions of users.',
    load: () => import('./security/acl.ts')
  },
  {
    name: 'quota',
    description: 'List, set or remove the rate limits of clients.',
    load: () => import('./security/quota.ts')
  },
  {
    name: 'apply',
    description: 'Apply the topics, users and ACLs declared in a file to a cluster.',
    load: () => import('./apply.ts')
  },
  {
    name: 'cluster',
    description: 'Show the brokers, or balance, drain or replace them.',
    load: () => import('./cluster/cluster.ts')
  },
  {
    name: 'disk',
    description: 'List log directories, or move replicas between them.',
    load: () => import('./partitions/disk.ts')
  },
  {
    name: 'store',
    description: 'Check the object store, or take a backup now.',
    load: () => import('./store/store.ts')
  },
  {
    name: 'restore',
    description: 'Restore a lost cluster, or an earlier state of one topic, from the backup in the object store.',
    load: () => import('./store/restore.ts')
  },
  {
    name: 'mirror',
    description: 'Copy topics from another cluster with their offsets, to migrate or as a standby.',
    load: () => import('./mirror/mirror.ts')
  },
  {
    name: 'dump',
    description: 'Print the records of segment files, without a broker.',
    load: () => import('./records/dump.ts')
  },
  {
    name: 'quarantine',
    description: 'List, export or remove the records that brokers have quarantined.',
    load: () => import('./partitions/quarantine.ts')
  },
  {
    name: 'quorum',
    description: 'Show, add or remove the voters of a cluster.',
    load: () => import('./cluster/quorum.ts')
  },
  {
    name: 'features',
    description: 'List or upgrade the features of a cluster.',
    load: () => import('./cluster/features.ts')
  },
  {
    name: 'move-in',
    description: 'Migrate a running Kafka cluster to moldau node by node, or roll back.',
    load: () => import('./cluster/move-in.ts')
  },
  {
    name: 'doctor',
    description: 'Troubleshoot: find out what is wrong with a cluster, and what to do.',
    load: () => import('./doctor.ts')
  },
  {
    name: 'health',
    description: 'Health check: exit with 0 if the broker on this machine serves clients.',
    load: () => import('./health.ts')
  },
  {
    name: 'profile',
    description: 'Save the address and credentials of a cluster under a name.',
    load: () => import('./profile.ts')
  },
  {
    name: 'completion',
    description: 'Print a script that completes commands, topics and groups in bash or zsh.',
    load: () => import('./completion.ts')
  },
  {
    name: 'consume',
    description: 'Print the records of topics: new ones as they arrive, or older ones with --from.',
    load: () => import('./records/consume.ts')
  },
  {
    name: 'produce',
    description: 'Write records: lines of standard input, JSON lines, or a file.',
    load: () => import('./records/produce.ts')
  },
  {
    name: 'replay',
    description: 'Copy a range of records to another topic, or append it to the same topic again.',
    load: () => import('./records/replay.ts')
  }
]

/** Registers the names of all commands, but loads the options only for the command that is being called. The `config`
 *  command is already registered, because it can list settings without a cluster. This function adds only the
 *  subcommands of `config`, which need a cluster. */
export async function addCommands(program: Command, config: Command, called: string): Promise<void> {
  const isCalled = (name: string): boolean => called === name || called === 'completion'
  if (isCalled('config')) (await import('./config.ts')).define(config)
  for (const { name, description, load } of COMMANDS) {
    const command = program.command(name).description(description)
    if (isCalled(name)) (await load()).define(command)
  }
}
