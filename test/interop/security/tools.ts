// Manages users, ACLs, quotas, delegation tokens and key stores with Kafka's own tools.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import type { ToolName } from '../../../scripts/kafka/tools.ts'
import { until } from '../frame/suite.ts'
import { ADMIN, ALICE, java, type Login, toolArguments, VALUE } from './clients.ts'
import type { Cluster } from './cluster.ts'

const OF_ALICE = '--entity-type users --entity-name alice'

export function tool(cluster: Cluster, name: ToolName, words: string, login = ADMIN): Promise<string> {
  return cluster.tools.ok(name, [...toolArguments(cluster, login), ...words.split(' ')])
}

/** A broker learns of a change shortly after the controller has confirmed it. */
async function untilPrinted(cluster: Cluster, name: ToolName, words: string, expected: RegExp): Promise<void> {
  await until(
    `${expected} from ${name}`,
    10_000,
    async () => expected.test(await tool(cluster, name, words)) || undefined
  )
}

/** Creates the SCRAM user alice, who may use the topics and groups whose names begin with `alice-`. */
export async function admitAlice(cluster: Cluster): Promise<void> {
  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512']) {
    await tool(cluster, 'kafka-configs', `--alter ${OF_ALICE} --add-config ${mechanism}=[password=${ALICE.secret}]`)
  }
  // Without Describe, kafka-python 2.0.2 ignores the refusal in the Metadata response and asks again until its timeout.
  await tool(cluster, 'kafka-acls', '--add --allow-principal User:alice --operation Describe --topic forbidden')
  const resources = '--topic alice- --group alice- --resource-pattern-type prefixed'
  await tool(cluster, 'kafka-acls', `--add --allow-principal User:alice --producer --consumer ${resources}`)
  await untilPrinted(cluster, 'kafka-configs', `--describe ${OF_ALICE}`, /SCRAM-SHA-512=iterations=4096/)
  await untilPrinted(cluster, 'kafka-acls', '--list', /User:alice, host=\*, operation=WRITE, permissionType=ALLOW/)
}

export const toolChecks: Record<string, (cluster: Cluster) => Promise<void>> = {
  async 'kafka-acls adds and removes a denial, and is refused to an ordinary user'(cluster) {
    const denial = '--deny-principal User:alice --operation All --topic alice-denied'
    await tool(cluster, 'kafka-acls', `--add ${denial}`)
    await untilPrinted(cluster, 'kafka-acls', '--list', /DENY/)
    await assert.rejects(tool(cluster, 'kafka-acls', `--remove --force ${denial}`, ALICE), /ClusterAuthorization/)
    await assert.rejects(java.roundTrip(cluster, ALICE, 'alice-denied'), java.missingPermission)
    await tool(cluster, 'kafka-acls', `--remove --force ${denial}`)
    await untilPrinted(cluster, 'kafka-acls', '--list', /^(?!.*DENY)/s)
  },

  async 'kafka-configs sets and describes a quota'(cluster) {
    await tool(cluster, 'kafka-configs', `--alter ${OF_ALICE} --add-config producer_byte_rate=500000`)
    await untilPrinted(cluster, 'kafka-configs', `--describe ${OF_ALICE}`, /producer_byte_rate=500000/)
  },

  async 'kafka-configs gives a listener a new key store'(cluster) {
    const prefix = 'listener.name.mutual.ssl.keystore'
    const store = `${prefix}.type=JKS,${prefix}.location=${join(cluster.folder, 'renewed.jks')}`
    const renewed = readFileSync(join(cluster.folder, 'renewed.pem'), 'utf8').trim()
    for (const [index, address] of cluster.addresses('MUTUAL').entries()) {
      await tool(cluster, 'kafka-configs', `--alter --broker ${index + 1} --add-config ${store}`)
      await until('the new certificate', 10_000, async () => {
        const args = ['s_client', '-connect', address, '-cert', 'alice.pem', '-key', 'alice.key']
        return (await run('openssl', args, { cwd: cluster.folder })).stdout.includes(renewed) || undefined
      })
    }
  },

  async 'a token of kafka-delegation-tokens has the rights of its owner until it is expired'(cluster) {
    const tokens = (words: string): Promise<string> => tool(cluster, 'kafka-delegation-tokens', words, ALICE)
    const created = await tokens('--create --max-life-time-period -1')
    const [, user = '', secret = ''] = /^(\S+) +(\S+==) +User:alice/m.exec(created) ?? assert.fail(created)
    const login: Login = { ...ALICE, user, secret, isDelegationToken: true }
    await untilPrinted(cluster, 'kafka-delegation-tokens', '--describe --owner-principal User:alice', /tokens : 1/)
    await tokens(`--renew --renew-time-period -1 --hmac ${secret}`)
    assert.equal(await java.roundTrip(cluster, login, 'alice-token'), VALUE)
    await assert.rejects(java.roundTrip(cluster, login, 'forbidden'), java.missingPermission)
    await tokens(`--expire --expiry-time-period -1 --hmac ${secret}`)
    await untilPrinted(cluster, 'kafka-delegation-tokens', '--describe --owner-principal User:alice', /tokens : 0/)
    await assert.rejects(java.roundTrip(cluster, login, 'alice-token'), java.wrongPassword)
  }
}
