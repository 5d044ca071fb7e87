// The clusters of the suite: open, secured, or with the last release's program.
import assert from 'node:assert/strict'
import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { logLevel } from 'kafkajs'
import { secureCluster } from '../../../clients/launch/dev/secure.ts'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere, type NodeLayout } from '../../../clients/launch/processes/layout.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { CLI } from '../../harness/processes.ts'
import { eventually } from '../../harness/waiting.ts'
import { type Monitored, withRemote } from '../frame/health.ts'
import { PARTITIONS } from './group.ts'
import { type ClientConfig, TOPICS } from './producers.ts'

const REPLICAS = 3

export interface ClusterOptions {
  readonly brokers: number
  readonly set?: readonly string[]
  /** With TLS, SASL and ACLs. */
  readonly isSecured?: boolean
  /** The program with which the nodes start, if it is not this version. */
  readonly firstProgram?: string
}

export interface Started {
  /** Runs this version. */
  readonly cluster: LocalCluster
  /** Runs the first program, with the same ports and directories. Without such a program, it is `cluster`. */
  readonly first: LocalCluster
  /** How moldau's own client reaches the nodes, with all permissions. */
  readonly operator: Monitored
  /** For stock kafkajs, without a login. */
  readonly client: ClientConfig
}

/** Starts the nodes, creates the topics, calls `use`, and kills the nodes. Their logs stay in the directory. */
export async function withCluster(
  directory: string,
  { brokers, set = [], isSecured, firstProgram }: ClusterOptions,
  use: (started: Started) => Promise<void>
): Promise<void> {
  const open = await layOutAnywhere({ directory, brokers, set })
  const secured = isSecured ? await secureCluster(open, join(directory, 'secrets')) : undefined
  const nodes = secured?.nodes ?? open
  const failures: string[] = []
  const running = (program: string): LocalCluster =>
    new LocalCluster({
      nodes,
      command: [process.execPath, program],
      network: secured?.network,
      onLine: (nodeId, line) => appendFileSync(join(directory, `node-${nodeId}.log`), `${line}\n`),
      onFailed: (nodeId, reason) => failures.push(`node ${nodeId} ended by itself: ${reason}`)
    })
  const cluster = running(CLI)
  const first = firstProgram === undefined ? cluster : running(firstProgram)
  const operator = { bootstrap: nodes.map(operatorAddressOf).join(), httpAddresses: [], network: secured?.network }
  const ssl = secured === undefined ? false : { ca: readFileSync(secured.login.authorityFile) }
  const client = { brokers: cluster.bootstrap.split(','), ssl, logLevel: logLevel.NOTHING }
  try {
    await first.start()
    await createTopics(operator)
    await expectInSync(first)
    await use({ cluster, first, operator, client })
  } finally {
    await Promise.all([first.kill(), cluster.kill()])
    assert.deepEqual(failures, [])
  }
}

export async function expectInSync(cluster: LocalCluster): Promise<void> {
  await cluster.whole()
  await eventually(() => cluster.inSync(), Boolean, { what: 'all replicas to be in sync' })
}

async function createTopics(operator: Monitored): Promise<void> {
  const drafts = TOPICS.map(name => ({ name, partitions: PARTITIONS, replicas: REPLICAS }))
  for (const { error } of await withRemote(operator, remote => createEach(remote, drafts))) assert.ifError(error)
}

function operatorAddressOf({ host, port, brokerPort }: NodeLayout): string {
  return `${host}:${brokerPort ?? port}`
}
