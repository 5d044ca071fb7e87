// Secured releases that are rendered without access to the cluster, as by Argo CD, and applied with kubectl.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { NEWEST_RELEASE } from '../frame/cache.ts'
import { succeeds } from './control-plane.ts'
import { CHART, PREVIOUS_CHART, Release, type Stage } from './release.ts'

export async function playRendered(stage: Stage): Promise<void> {
  const fresh = new Release(stage, 'rendered', {})
  await fresh.scene('a job generates the Secrets, and a rendering with other settings keeps them', async () => {
    await stage.plane.addNamespace(fresh.namespace)
    await sync(fresh, {})
    const before = await secretsOf(fresh)
    await sync(fresh, { settings: { 'num.partitions': 2 } })
    assert.deepEqual(await secretsOf(fresh), before)
    await succeeds(fresh.tool('kubectl', 'delete', 'statefulset', 'moldau'))
  })
  const adopted = new Release(stage, 'adopted', {})
  await adopted.scene(`the Secrets of a rendering of ${NEWEST_RELEASE} are kept`, async () => {
    await stage.plane.addNamespace(adopted.namespace)
    await sync(adopted, {}, PREVIOUS_CHART)
    const before = await secretsOf(adopted)
    await succeeds(adopted.tool('kubectl', 'delete', 'jobs', '--all'))
    await sync(adopted, {})
    assert.deepEqual(await secretsOf(adopted), before)
  })
  await adopted.scene('a new user gets a password, and a new address a certificate of the same authority', async () => {
    const before = await secretsOf(adopted)
    await succeeds(adopted.tool('kubectl', 'delete', 'jobs', '--all'))
    await sync(adopted, { users: [{ name: 'shop' }], external: { enabled: true, host: '192.0.2.1' } })
    const after = await secretsOf(adopted)
    assert.deepEqual(after, { ...before, certificate: after.certificate })
    assert(new X509Certificate(after.certificate).checkIP('192.0.2.1'))
    assert.match(await adopted.moldau('user list'), /shop/)
  })
}

async function sync(release: Release, changes: object, chart = CHART): Promise<void> {
  const { plane } = release.stage
  const values = JSON.stringify({ replicas: 1, security: { enabled: true }, ...changes })
  const flags = ['-n', release.namespace, '-f', '-']
  const objects = await succeeds(plane.tool('helm', ['template', 'moldau', chart, ...flags], values))
  await succeeds(plane.tool('kubectl', ['apply', ...flags], objects))
  const jobs = '--selector=app.kubernetes.io/component in (secrets,settings,apply)'
  await release.settled()
  await succeeds(
    release.tool('kubectl', 'wait', 'pods', jobs, '--for=jsonpath={.status.phase}=Succeeded', '--timeout=3m')
  )
  assert.match(await release.moldau('user list'), /admin/)
}

async function secretsOf(release: Release) {
  return {
    node: await release.secret('moldau-user-moldau-node', 'password'),
    admin: await release.secret('moldau-user-admin', 'password'),
    authority: await release.secret('moldau-tls', 'ca.crt'),
    certificate: await release.secret('moldau-tls', 'tls.crt')
  }
}
