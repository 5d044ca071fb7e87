// The life of a release with three brokers, TLS and logins, under load.
import assert from 'node:assert/strict'
import type { Kafka } from 'kafkajs'
import type { NamedAcl } from '../../../clients/operations/requests/acls.ts'
import type { PartitionInfo } from '../../../clients/operations/requests/topics.ts'
import { httpRequest, succeeds } from './control-plane.ts'
import { ZONE } from './kubelet.ts'
import { kafkaWith, Load, PARTITIONS } from './load.ts'
import { OUTSIDE_NAME } from './name-server.ts'
import { Release, type Stage } from './release.ts'

const ORDERS = { name: 'orders', partitions: PARTITIONS, settings: { 'retention.ms': '7d' } }
const SHOP_WRITES = { user: 'shop', producer: true, topics: ['orders'] }
const VALUES = {
  security: { enabled: true },
  external: { enabled: true, host: OUTSIDE_NAME },
  serviceMonitor: { enabled: true },
  topics: [ORDERS],
  users: [{ name: 'shop' }, { name: 'former' }],
  acls: [SHOP_WRITES, { user: 'former', consumer: true, topics: ['orders'] }]
}

export async function playSecured(stage: Stage): Promise<void> {
  const release = new Release(stage, 'secured', VALUES)
  let load!: Load
  const underLoad = (name: string, body: (release: Release, load: Load) => Promise<unknown>): Promise<void> =>
    release.scene(name, async () => {
      await body(release, load)
      await load.checkNothingIsLost(release)
    })
  await release.scene('first start, with the last pod first', async () => {
    await startInReverse(release)
    // The password and the authority are read once, so every later scene shows that upgrades keep them.
    load = new Load(await clientOf(release, 'shop', release.bootstrap))
    await load.checkNothingIsLost(release)
  })
  await release.scene('zones, logins, node ports and metrics', () => checkAccess(release))
  await release.scene('a wrong TLS setting is refused', async () => {
    const { stderr } = await release.tryValues({ settings: { 'ssl.cipher.suites': 'TLS_UNKNOWN' } })
    assert.match(stderr, /ssl.cipher.suites.*moldau-0 would not start/s)
  })
  await underLoad('rolling update, with other topics, users and ACLs', rollingUpdate)
  await underLoad('rolling update while the first pod is down', rollingUpdateWithPodDown)
  await underLoad('a pod returns with a new address', () => release.lose([1]))
  await underLoad('a voter loses its volume', loseVolume)
  await underLoad('3 to 5 to 3', growAndShrink)
  await underLoad('all pods stop at once, and return', () => release.lose([0, 1, 2]))
  load?.stop()
  console.log(`# ${release.namespace}: ${load?.acknowledged.length} records were acknowledged`)
}

async function clientOf(release: Release, username: string, address: string): Promise<Kafka> {
  const password = await release.secret(`moldau-user-${username}`, 'password')
  const ca = await release.secret('moldau-tls', 'ca.crt')
  return kafkaWith({ brokers: [address], ssl: { ca }, sasl: { mechanism: 'scram-sha-512', username, password } })
}

async function startInReverse(release: Release): Promise<void> {
  const { held } = release.stage.kubelet
  await release.stage.plane.addNamespace(release.namespace)
  held.add('data-moldau-0').add('data-moldau-1')
  const inTurn = async (): Promise<void> => {
    for (const number of [2, 1]) {
      await release.logged(number, 'http-open')
      held.delete(`data-moldau-${number - 1}`)
    }
  }
  await Promise.all([release.setValues({}), inTurn()])
}

async function checkAccess(release: Release): Promise<void> {
  const { plane } = release.stage
  const racks = await Promise.all([0, 1, 2].map(id => release.moldau(`config get broker:${id} --all`)))
  assert.deepEqual(
    racks.map(each => /zone-\w/.exec(each)?.[0]),
    [ZONE, ZONE, ZONE]
  )

  const patient = { retry: { retries: 5 } }
  const outside = await clientOf(release, 'shop', `${OUTSIDE_NAME}:31090`)
  const admin = outside.admin(patient)
  const producer = outside.producer(patient)
  await Promise.all([admin.connect(), producer.connect()])
  const { brokers } = await admin.describeCluster()
  assert.deepEqual(
    brokers.map(each => `${each.host}:${each.port}`).sort(),
    [31091, 31092, 31093].map(port => `${OUTSIDE_NAME}:${port}`)
  )
  await producer.send({
    topic: 'orders',
    messages: Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: 'x' }))
  })
  await assert.rejects(admin.deleteTopics({ topics: ['orders'] }), /[Aa]uthoriz/)
  await Promise.all([admin.disconnect(), producer.disconnect()])
  const ca = await release.secret('moldau-tls', 'ca.crt')
  await assert.rejects(
    kafkaWith({ brokers: [release.bootstrap], ssl: { ca } })
      .admin()
      .listTopics()
  )

  type Key = { name: string; key: string }
  type Endpoint = { tlsConfig: { serverName: string }; basicAuth: { username: Key; password: Key } }
  const path = `/apis/monitoring.coreos.com/v1/namespaces/${release.namespace}/servicemonitors/moldau`
  const { tlsConfig, basicAuth } = (await plane.call<{ spec: { endpoints: Endpoint[] } }>('GET', path)).spec
    .endpoints[0]!
  const login = await Promise.all(
    [basicAuth.username, basicAuth.password].map(each => release.secret(each.name, each.key))
  )
  const target = {
    host: (await release.pod(0))!.status.podIP,
    port: 8080,
    path: '/metrics',
    ca,
    servername: tlsConfig.serverName
  }
  assert.equal((await httpRequest(target)).status, 401)
  const { text } = await httpRequest({ ...target, auth: login.join(':') })
  assert.match(text, /topic="orders"/)
  const registry = { ...target, port: 8081, path: '/schemas/types' }
  assert.equal((await httpRequest(registry)).status, 401)
  assert.match((await httpRequest({ ...registry, auth: login.join(':') })).text, /AVRO/)
  // A sixth of the heap without the broker's own 32 MiB. The heap is half of the limit of 1 GiB.
  assert.match(text, new RegExp(`^moldau_limit_max_bytes\\{limit="groups"\\} ${((512 - 32) / 6) * 2 ** 20}$`, 'm'))
}

/** Checks that `change` replaces every pod, and that each partition always has two in-sync replicas. */
async function checkRolled(release: Release, load: Load, change: () => Promise<unknown>): Promise<void> {
  const before = await release.uids()
  load.fewestInSync = Number.POSITIVE_INFINITY
  await change()
  await release.settled()
  assert.deepEqual(
    (await release.uids()).filter(uid => before.includes(uid)),
    []
  )
  assert.equal(load.fewestInSync, 2)
}

async function rollingUpdate(release: Release, load: Load): Promise<void> {
  const changes = {
    settings: { 'log.retention.bytes': 10_000_000_000 },
    topics: [{ ...ORDERS, settings: { 'retention.ms': '8d' } }, { name: 'payments' }],
    users: [{ name: 'shop' }],
    acls: [SHOP_WRITES]
  }
  await checkRolled(release, load, () => release.setValues(changes))
  assert.match(
    await release.moldau('topic describe orders payments'),
    /^orders: .*retention\.ms=691200000.*^payments: /ms
  )
  assert.deepEqual(
    (await release.json<{ name: string }[]>('user list')).map(each => each.name),
    ['admin', 'prometheus', 'shop']
  )
  const principals = (await release.json<NamedAcl[]>('acl list')).map(each => each.principal)
  assert.deepEqual([...new Set(principals)], ['User:prometheus', 'User:shop'])
}

async function rollingUpdateWithPodDown(release: Release, load: Load): Promise<void> {
  await checkRolled(release, load, () =>
    release.stage.kubelet.whileCordoned(async () => {
      await succeeds(release.tool('kubectl', 'delete', 'pod', 'moldau-0'))
      await succeeds(release.tool('kubectl', 'rollout', 'restart', 'statefulset/moldau'))
      // The hook of the last pod asks the same, so the pod outlasts this command.
      const asked = 'moldau cluster can-stop 2 --wait 5s --config /etc/moldau/config/client.properties'
      await assert.rejects(release.exec(2, asked.split(' ')), /^moldau: without node 2, /m)
    })
  )
}

async function loseVolume(release: Release): Promise<void> {
  type State = { clusterId: string; outOfSync: number }
  const { clusterId } = await release.json<State>('cluster')
  await release.lose([0], { withVolume: true })
  const after = await release.json<State>(
    `cluster -b moldau-0.moldau-brokers.${release.namespace}.svc.cluster.local:9091`
  )
  // The pod is ready, so it has copied everything.
  assert.deepEqual([after.clusterId, after.outOfSync], [clusterId, 0])
  assert.deepEqual(await release.voters(), [0, 1, 2])
}

async function growAndShrink(release: Release): Promise<void> {
  const used = async (): Promise<number[]> => {
    const topics = await release.json<{ partitions: PartitionInfo[] }[]>('topic describe orders single')
    return [...new Set(topics.flatMap(topic => topic.partitions.flatMap(each => each.replicas)))].sort()
  }
  const before = await release.uids()
  await release.setValues({ replicas: 5 })
  await release.moldau('topic create single -p 5 -r 1')
  const records = Array.from({ length: 100 }, (_, key) => `${key}:${key}\n`).join('')
  await release.moldau('produce single --key-separator :', records)
  await release.moldau('cluster balance --measure 0s')
  assert.deepEqual(await used(), [0, 1, 2, 3, 4])
  assert.match(
    (await release.tool('kubectl', 'scale', 'statefulset/moldau', '--replicas=3')).stderr,
    /with helm upgrade/
  )
  await release.setValues({ replicas: 3 })
  assert.deepEqual(await used(), [0, 1, 2])
  assert.equal((await release.moldau('consume single --exit')).split('\n').length, 101)
  assert.deepEqual(
    (await release.json<{ brokers: { id: number }[] }>('cluster')).brokers.map(each => each.id),
    [0, 1, 2]
  )
  assert.deepEqual(await release.voters(), [0, 1, 2])
  assert.deepEqual(await release.uids(), before)
}
