// The Helm chart still accepts the released values, and keeps the names of the objects that it creates.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Ajv } from 'ajv'
import { test } from 'tap'
import { PROJECT, temporaryDirectory } from '../../harness/directories.ts'
import { outputOf } from '../../harness/processes.ts'
import { folderOf } from '../released-files.ts'
import { needsTool } from '../tools.ts'
import { checkNames } from './name-lists.ts'
import { type Schema, valueNames } from './schema-names.ts'

const CHART = join(PROJECT, 'chart')
const SCHEMA: Schema = JSON.parse(readFileSync(join(CHART, 'values.schema.json'), 'utf8'))
const VALUES = join(folderOf('0.3.0'), 'values.json')

/** Text that the values must produce in the manifests. */
const EFFECTS =
  `images.example.com/moldau:trial pull-login 640Mi 750m 77Gi quick-disks log.retention.hours=24 shop-login
  own-certificate own-passwords kafka-3.example.com 192.0.2.0/24 moldau.remote.store=s3://records/shop store-login
  store-authority store-writer 45s by-us to-us inner.example pod-note pod-team log-pool log-taint first-class 4321
  Europe/Prague shared-bucket billing 8081 9092`.split(/\s+/)

/** Kind, name and volume claim. Existing volumes and clients depend on these names. */
const OBJECTS = [
  'StatefulSet shop-moldau data',
  'StatefulSet shop-moldau-controller data',
  'Service shop-moldau',
  'Service shop-moldau-brokers',
  'Service shop-moldau-external-bootstrap'
]

function identityOf(manifest: string): string {
  const patterns = [/^kind: (\S+)/m, /^ {2}name: (\S+)/m, /volumeClaimTemplates:[\s\S]*?name: (\w+)/]
  return patterns.flatMap(pattern => pattern.exec(manifest)?.[1] ?? []).join(' ')
}

test('the names of the values', async t => {
  checkNames(t, 'chart-values', valueNames(SCHEMA, SCHEMA), '0.3.0', '0.5.0', '0.8.0')
})

test('the schema accepts the values of 0.3.0', async t => {
  const validate = new Ajv({ strict: false, allErrors: true }).compile(SCHEMA)
  validate(JSON.parse(readFileSync(VALUES, 'utf8')))
  // Helm adds the chart's defaults before it validates, so a missing value is not an error.
  const errors = (validate.errors ?? []).filter(each => each.keyword !== 'required')
  t.strictSame(errors, [])
})

test('the values of 0.3.0 take effect', needsTool('helm'), async t => {
  const env = { ...process.env, KUBECONFIG: join(temporaryDirectory(), 'none') }
  const manifests = await outputOf(['helm', 'template', 'shop', CHART, '-f', VALUES], { env })
  for (const text of EFFECTS) t.ok(manifests.includes(text), text)
  const objects = manifests.split(/^---$/m).map(identityOf)
  for (const object of OBJECTS) t.ok(objects.includes(object), object)
})

test('the optional NetworkPolicy lets only the release reach the ports between nodes', needsTool('helm'), async t => {
  const env = { ...process.env, KUBECONFIG: join(temporaryDirectory(), 'none') }
  const render = (...flags: string[]) => outputOf(['helm', 'template', 'shop', CHART, '-f', VALUES, ...flags], { env })
  const manifests = (await render('--set', 'networkPolicy.enabled=true')).split(/^---$/m)
  const policy = manifests.find(each => identityOf(each) === 'NetworkPolicy shop-moldau') ?? ''
  const portsIn = (text: string, key: string): string[] =>
    [...new Set(Array.from(text.matchAll(new RegExp(`${key}: (\\d+)`, 'g')), ([, port = '']) => port))].sort()
  const [ofRelease = '', ofAll = ''] = policy.split('- ports:')
  t.match(ofRelease, /from:\s+- podSelector:\s+matchLabels: \{"app.kubernetes.io\/instance":"shop"/)
  t.strictSame(portsIn(ofRelease, 'port'), ['9091', '9093'])
  t.strictSame(portsIn(ofAll, 'port'), ['8080', '8081', '9092', '9094'])
  t.strictSame(portsIn(policy, 'port'), portsIn(manifests.join(), 'containerPort'), 'no port is forgotten')
  t.notMatch(await render(), 'NetworkPolicy', "by default, it would open ports that the namespace's own policies close")
})
