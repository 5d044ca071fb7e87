// Releases that begin without security: one broker that becomes three, separate controllers, and extra volumes.
import assert from 'node:assert/strict'
import type { QuorumDescription } from '../../../clients/operations/requests/quorum.ts'
import { until } from '../frame/suite.ts'
import { succeeds } from './control-plane.ts'
import { kafkaWith, Load, PARTITIONS } from './load.ts'
import { Release, type Stage, WAIT_MS } from './release.ts'

const topics = [{ name: 'orders', partitions: PARTITIONS }]

async function install(release: Release): Promise<void> {
  await release.stage.plane.addNamespace(release.namespace)
  await release.setValues({})
  await release.moldau('topic create greetings')
  await release.moldau('produce greetings', 'hello\n')
  assert.equal(await release.moldau('consume greetings --exit'), 'hello\n')
}

export async function playGrown(stage: Stage): Promise<void> {
  const release = new Release(stage, 'grown', { replicas: 1, readNodeZone: false, topics })
  let load!: Load
  await release.scene('one broker takes a record', () => install(release))
  await release.scene('1 to 3', async () => {
    load = new Load(kafkaWith({ brokers: [release.bootstrap] }))
    await release.setValues({ replicas: 3 })
    assert.deepEqual(await release.voters(), [0, 1, 2])
    await until('every partition has three in-sync replicas', WAIT_MS, async () => {
      const text = await release.moldau('doctor').catch(() => '')
      return (/all replicas of .* are in sync/.test(text) && !text.includes('single replica')) || undefined
    })
    await load.checkNothingIsLost(release)
  })
  await release.scene('the first broker loses its volume, and founds no second cluster', async () => {
    const directory = async (): Promise<string | undefined> =>
      (await release.json<QuorumDescription>('quorum describe')).voters.find(each => each.nodeId === 0)?.directoryId
    const before = await directory()
    await release.lose([0], { withVolume: true })
    await until(
      'the new volume votes',
      WAIT_MS,
      async () => ![before, undefined].includes(await directory()) || undefined
    )
    assert.deepEqual(await release.voters(), [0, 1, 2])
    await load.checkNothingIsLost(release)
  })
  load?.stop()
  await release.scene('a rollback to one broker is refused', async () => {
    const { code, stderr } = await release.tool('helm', 'rollback', 'moldau', '1')
    assert.equal(code, 1)
    assert.match(stderr, /is a voter, so the cluster cannot shrink to 1/)
    assert.notEqual(await release.pod(2), undefined)
    await succeeds(release.tool('helm', 'uninstall', 'moldau'))
  })
}

export async function playExtras(stage: Stage): Promise<void> {
  const release = new Release(stage, 'extras', {
    replicas: 1,
    settings: { 'moldau.topics.file': '/late/topics' },
    extraVolumes: [
      { name: 'late', secret: { secretName: 'late' } },
      { name: 'claimed', persistentVolumeClaim: { claimName: 'late' } }
    ],
    extraVolumeMounts: [
      { name: 'late', mountPath: '/late' },
      { name: 'claimed', mountPath: '/claimed' }
    ]
  })
  const create = (kind: string, content: object) =>
    stage.plane.call('POST', `/api/v1/namespaces/extras/${kind}`, { metadata: { name: 'late' }, ...content })
  await release.scene('missing volumes do not excuse a mistyped setting', async () => {
    await stage.plane.addNamespace(release.namespace)
    const { stderr } = await release.tryValues({ settings: { 'compression.type': 'zstandard' } })
    assert.match(stderr, /zstandard.*would not start/s)
    await succeeds(release.tool('helm', 'uninstall', 'moldau'))
  })
  await release.scene('a Secret and a claim are created after the trial', async () => {
    const createLate = async (): Promise<void> => {
      await until('the pod exists', WAIT_MS, () => release.pod(0))
      await create('secrets', { stringData: { topics: 'orders' } })
      const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } }
      await create('persistentvolumeclaims', { spec })
    }
    await Promise.all([release.setValues({}), createLate()])
    assert.match(await release.moldau('topic list'), /orders/)
  })
  await release.scene('a wrong file name in an existing Secret is refused', async () => {
    const { stderr } = await release.tryValues({ settings: { 'moldau.topics.file': '/late/none' } })
    assert.match(stderr, /late.none.*would not start/s)
  })
}

export async function playSeparate(stage: Stage): Promise<void> {
  const release = new Release(stage, 'separate', { replicas: 3, controllers: { replicas: 3 }, topics })
  await release.scene('three controllers and three brokers take a record', async () => {
    await install(release)
    assert.deepEqual(await release.voters(), [1000, 1001, 1002])
  })
  await release.scene('rolling update, and a controller that loses its volume', async () => {
    const load = new Load(kafkaWith({ brokers: [release.bootstrap] }))
    try {
      await release.setValues({ settings: { 'num.partitions': 2 } })
      assert.equal(load.fewestInSync, 2)
      await release.lose(['controller-0'], { withVolume: true })
      await load.checkNothingIsLost(release)
    } finally {
      load.stop()
    }
  })
  await release.scene('a new install with security.enabled finds the volumes', async () => {
    const secured = { security: { enabled: true } }
    assert.match((await release.tryValues(secured)).stderr, /security.enabled cannot change/)
    await succeeds(release.tool('helm', 'uninstall', 'moldau', '--cascade=foreground', '--wait'))
    await release.setValues(secured)
    assert.equal(await release.moldau('consume greetings --exit'), 'hello\n')
  })
  await release.scene('a drained broker takes replicas again', async () => {
    await release.setValues({ replicas: 4 })
    await release.setValues({ replicas: 3 })
    await release.setValues({ replicas: 4 })
    await release.moldau('topic create wide -r 4')
  })
  await release.scene('running nodes load a new certificate of the same authority', () => renewCertificate(release))
}

async function renewCertificate(release: Release): Promise<void> {
  const authority = await release.secret('moldau-tls', 'ca.crt')
  await succeeds(release.tool('kubectl', 'delete', 'secret', 'moldau-tls'))
  await release.setValues({})
  assert.equal(await release.secret('moldau-tls', 'ca.crt'), authority)
  const pods = [0, 1, 2, 3, 'controller-0', 'controller-1', 'controller-2']
  for (const each of pods) await release.logged(each, 'certificates-replaced')
  assert.equal(await release.moldau('consume greetings --exit'), 'hello\n')
}
