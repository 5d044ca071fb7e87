// What Helm says to the chart without a cluster: its lint, and the messages for wrong values.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { run } from '../../../scripts/kafka/process.ts'
import type { Checks } from '../frame/suite.ts'
import { succeeds } from './control-plane.ts'
import { CHART } from './release.ts'

const SECURE = 'security.enabled=true'
const WRONG: readonly (readonly [values: string, message: RegExp])[] = [
  ['replicaCount=3', /replicaCount/],
  ['replicas=0', /replicas.*minimum/],
  ['replicas=2', /needs separate controllers/],
  ['replicas=3,firstVoters=5', /at least 5/],
  ['controllers.replicas=1', /controllers.replicas/],
  ['security.enable=true', /enable/],
  ['resources.limits.memory=512m', /limits.memory/],
  ['users[0].name=shop', /users needs security.enabled/],
  ['security.tlsSecret=own', /tlsSecret needs security.enabled/],
  ['settings.ssl\\.client\\.auth=required', /ssl.client.auth needs security.enabled/],
  ['settings.listeners=PLAINTEXT://:1', /sets listeners itself/],
  [`${SECURE},settings.super\\.users=User:a`, /sets super.users itself/],
  [`${SECURE},users[0].name=moldau-node`, /login of the nodes/],
  [`${SECURE},acls[0].user=shop,acls[0].producer=true`, /acls\[0\] needs/],
  ['topics[0].name=a,topics[1].name=a', /a is listed twice/],
  ['topics[0].name=a,topics[0].replicas=4', /more than there are brokers/],
  ['store.url=s3://id:key@bucket', /store.url/],
  ['store.credentialsSecret=keys', /need a store.url/],
  ['store.url=file:///a,settings.moldau\\.remote\\.store=file:///b', /sets moldau.remote.store itself/],
  ['external.enabled=true', /allowWithoutLogins/],
  [`${SECURE},external.enabled=true`, /external.host is needed/],
  [`${SECURE},external.enabled=true,external.type=LoadBalancer,external.host=a`, /a name for each broker/]
]

export async function checkValues(scratch: string, checks: Checks): Promise<void> {
  const helm = (...args: string[]) => run('helm', args, { env: { HOME: scratch, KUBECONFIG: join(scratch, 'none') } })
  await checks.check('helm lint accepts the chart', () => succeeds(helm('lint', '--strict', CHART)))
  await checks.check('the store reaches the settings, and its keys and authority only the brokers', async () => {
    const store = 'store.url=s3://b/p,store.credentialsSecret=keys,store.authoritySecret=own'
    const { stdout } = await helm(
      'template',
      CHART,
      '--set',
      `${store},serviceAccount.annotations.role=r,controllers.replicas=3`
    )
    assert.match(stdout, /moldau\.remote\.store=s3:\/\/b\/p/)
    for (const once of [
      /secretKeyRef: \{ name: "keys", key: AWS_SECRET_ACCESS_KEY \}/g,
      /mountPath: \/etc\/moldau\/store/g,
      /annotations: \{"role":"r"\}/g
    ])
      assert.equal(stdout.match(once)?.length, 1, String(once))
  })
  await checks.check('two renderings are equal, and only generated Secrets need a Role', async () => {
    const render = (values: string) => succeeds(helm('template', CHART, '--set', `${SECURE},${values}`))
    const own = ['security.passwordSecret=a', 'security.tlsSecret=b']
    for (const values of ['users[0].name=shop', ...own]) assert.equal(await render(values), await render(values))
    assert.doesNotMatch(await render(own.join()), /^kind: (Role|Secret)$/m)
    const printed = await render('security.generateOffline=true')
    assert.deepEqual(printed.match(/(?<=^kind: )(Role|Secret)$/gm), Array(4).fill('Secret'))
  })
  await checks.check('the jobs inherit the values for pods, unless they have their own', async () => {
    const values = 'podAnnotations.mesh=in,jobs.podAnnotations.mesh=out,nodeAffinity.a=b,resources.limits.cpu=7'
    const objects = (await succeeds(helm('template', CHART, '--set', values))).split('\n---\n')
    const jobs = objects.filter(each => each.includes('kind: Job'))
    assert.equal(jobs.length, 4)
    for (const job of jobs) assert.match(job, /mesh: out.*nodeAffinity.*"limits":\{"cpu":7/s)
    assert.match(objects.find(each => each.includes('kind: StatefulSet'))!, /mesh: in/)
  })
  await checks.check('wrong values are refused with their name and a reason', async () => {
    for (const [values, message] of WRONG) {
      const { code, stderr } = await helm('template', CHART, '--set', values)
      assert.equal(code, 1, values)
      assert.match(stderr, message)
    }
  })
}
