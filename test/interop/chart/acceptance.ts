// What the API server says to the chart: to every variant of it, and to upgrades. No pod runs for these checks.
import assert from 'node:assert/strict'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ControlPlane, succeeds } from './control-plane.ts'
import { CHART, type Stage } from './release.ts'

const UNPLAYED = 'unplayed'
const OWN_SECRETS = { enabled: true, tlsSecret: 'own-tls', passwordSecret: 'own-passwords' }
const MONITORED = { serviceMonitor: { enabled: true, labels: { release: 'a' } }, prometheusRule: { enabled: true } }

/** The secured scenes install another one. */
const VARIANTS: Readonly<Record<string, object>> = {
  'the defaults': {},
  'one open broker with node ports': {
    replicas: 1,
    external: { enabled: true, allowWithoutLogins: true, nodePort: 32000 },
    ...MONITORED
  },
  'separate controllers with own secrets': {
    replicas: 2,
    controllers: { replicas: 5 },
    security: OWN_SECRETS,
    users: [{ name: '1', passwordSecret: 'one' }],
    ...MONITORED
  },
  'cert-manager and load balancers': {
    security: { enabled: true, issuerRef: { name: 'own', kind: 'ClusterIssuer' } },
    external: {
      enabled: true,
      type: 'LoadBalancer',
      host: 'kafka-{id}.example.com',
      bootstrapHost: 'kafka.example.com',
      annotations: { 'external-dns.alpha.kubernetes.io/hostname': '{host}' },
      loadBalancerSourceRanges: ['192.0.2.0/24']
    }
  },
  'every value for pods': {
    fullnameOverride: 'k'.repeat(40),
    replicas: 7,
    firstVoters: 5,
    spread: 'required',
    minReadySeconds: 30,
    jobs: { awaitRollout: true, podAnnotations: { note: 'false' }, tolerations: [{ operator: 'Exists' }] },
    readNodeZone: false,
    refuseManualScaling: false,
    resources: { limits: null },
    image: { tag: '1', pullSecrets: ['registry'] },
    volume: { storageClass: 'fast' },
    podLabels: { team: '7' },
    podAnnotations: { note: 'true' },
    nodeSelector: { disk: 'ssd' },
    tolerations: [{ key: 'kafka', operator: 'Exists' }],
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: {
        nodeSelectorTerms: [{ matchExpressions: [{ key: 'kafka', operator: 'Exists' }] }]
      }
    },
    priorityClassName: 'system-cluster-critical',
    podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: null },
    extraEnv: [
      { name: 'TZ', value: 'UTC' },
      { name: 'A', valueFrom: { configMapKeyRef: { name: 'a', key: 'a' } } }
    ],
    extraVolumes: [{ name: 'more', projected: { sources: [{ secret: { name: 'a' } }] } }],
    extraVolumeMounts: [{ name: 'more', mountPath: '/more' }]
  }
}

interface Workload {
  readonly kind: string
  readonly spec?: {
    readonly template?: { readonly metadata: object; readonly spec: { readonly volumes: { name: string }[] } }
  }
}

/** Defines the kinds of the Prometheus Operator and of cert-manager, with any content. */
export async function addCustomKinds(plane: ControlPlane): Promise<void> {
  const groups = {
    ServiceMonitor: 'monitoring.coreos.com',
    PrometheusRule: 'monitoring.coreos.com',
    Certificate: 'cert-manager.io'
  }
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } }
  for (const [kind, group] of Object.entries(groups)) {
    const plural = `${kind.toLowerCase()}s`
    await plane.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
      metadata: { name: `${plural}.${group}` },
      spec: {
        group,
        scope: 'Namespaced',
        names: { kind, plural },
        versions: [{ name: 'v1', served: true, storage: true, schema }]
      }
    })
  }
  await succeeds(plane.tool('kubectl', ['wait', '--for=condition=Established', 'customresourcedefinitions', '--all']))
}

export async function checkAcceptance({ plane, checks, scratch }: Stage): Promise<void> {
  await plane.addNamespace(UNPLAYED)
  await succeeds(plane.tool('kubectl', ['cordon', '--selector=kubernetes.io/os']))
  const tool = (program: 'helm' | 'kubectl', words: string, input?: string) =>
    plane.tool(program, [...words.split(' '), '-n', UNPLAYED], input)
  const render = (name: string, values: object) =>
    succeeds(tool('helm', `template ${name} ${CHART} -f -`, JSON.stringify(values)))
  for (const [name, values] of Object.entries(VARIANTS)) {
    await checks.check(`the API server accepts ${name}, and its pods as restricted`, async () => {
      const words = 'create --dry-run=server --validate=strict --warnings-as-errors -o json -f -'
      const output = await succeeds(tool('kubectl', words, await render('variant', values)))
      const objects = JSON.parse(`[${output.replaceAll('\n}\n{', '},{')}]`) as Workload[]
      const templates = objects.flatMap(each => each.spec?.template ?? [])
      assert(templates.length >= 3)
      for (const { metadata, spec } of templates) {
        const volumes = [
          ...spec.volumes.filter(each => each.name !== 'data'),
          { name: 'data', persistentVolumeClaim: { claimName: 'data' } }
        ]
        const account = { serviceAccountName: 'default', serviceAccount: 'default' }
        const pod = { metadata: { ...metadata, name: 'pod' }, spec: { ...spec, ...account, volumes } }
        await plane.call('POST', `/api/v1/namespaces/${UNPLAYED}/pods?dryRun=All`, pod)
      }
    })
  }
  await checks.check(
    'another version of the chart changes no immutable field, and no value changes the first voters',
    async () => {
      const next = join(scratch, 'next-chart')
      cpSync(CHART, next, { recursive: true })
      writeFileSync(
        `${next}/Chart.yaml`,
        readFileSync(`${CHART}/Chart.yaml`, 'utf8').replace(/ersion: \d.*/g, 'ersion: 99.0.0')
      )
      const helm = (values: string, chart = next) =>
        tool('helm', `upgrade --install moldau ${chart} --no-hooks --set ${values}`)
      await succeeds(helm('replicas=3', CHART))
      await succeeds(helm('replicas=5,podLabels.team=a,spread=required'))
      assert.match((await helm('replicas=5,firstVoters=5')).stderr, /first voters are 3, not 5/)
      assert.match((await helm('replicas=1')).stderr, /replicas must be at least 3/)
      // Without access to the cluster, the chart cannot know the first voters.
      const blind = await tool(
        'kubectl',
        'apply --server-side --force-conflicts --dry-run=server -f -',
        await render('moldau', { replicas: 1 })
      )
      assert.match(blind.stderr, /StatefulSet.* is invalid/)
      await succeeds(tool('helm', 'uninstall moldau'))
      assert.match((await helm('controllers.replicas=3')).stderr, /first voters are 3, not 3-controllers/)
    }
  )
}
