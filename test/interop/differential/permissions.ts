// Compares moldau with Apache Kafka and its StandardAuthorizer: the responses to every request of a user with too few
// permissions, and the validation and the filters of ACLs.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { isFailure } from '../../../protocol/failure.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { describeAcls } from '../../../protocol/messages/describe-acls.ts'
import type { Api, RequestDraft } from '../../../protocol/schema.ts'
import { FILTERS, INVALID_ACLS, STORED_ACLS } from '../../broker/permissions/acl-cases.ts'
import type { Need, Sample } from '../../broker/permissions/sample.ts'
import { samplesOf } from '../../broker/permissions/samples.ts'
import {
  aclOf,
  addAcls,
  createResources,
  EVERY_ACL,
  errorsIn,
  logIn,
  SECURED,
  setAcls,
  UNKNOWN_ID
} from '../../broker/permissions/users.ts'
import type { Suite, Target } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { noTools } from '../java/tools.ts'
import { differencesOf } from './differential.ts'
import { Stage } from './stage.ts'

type Addresses = Pick<Target, 'bootstrap' | 'controllers'>

/** The users to test, each with its permissions. `isExact` is false if the user's requests change the state of the brokers.
 *  For such a user, only authorization errors are compared, and only in the newest request version. */
const USERS: readonly { readonly title: string; readonly needs: Need[]; readonly isExact: boolean }[] = [
  { title: 'no rights', needs: [], isExact: true },
  {
    title: 'Describe',
    needs: ['DESCRIBE TOPIC', 'DESCRIBE GROUP', 'DESCRIBE TRANSACTIONAL_ID', 'DESCRIBE CLUSTER'],
    isExact: true
  },
  {
    title: 'groups and transactions',
    needs: ['READ GROUP', 'WRITE TRANSACTIONAL_ID', 'DESCRIBE TOPIC'],
    isExact: false
  },
  {
    title: 'reading',
    needs: ['READ TOPIC', 'DELETE GROUP', 'DESCRIBE_CONFIGS CLUSTER', 'DESCRIBE_CONFIGS TOPIC'],
    isExact: false
  },
  {
    title: 'settings',
    needs: ['WRITE TOPIC', 'ALTER_CONFIGS TOPIC', 'ALTER_CONFIGS GROUP', 'ALTER_CONFIGS CLUSTER'],
    isExact: false
  },
  { title: 'administration', needs: ['ALTER CLUSTER', 'ALTER TOPIC', 'DELETE TOPIC'], isExact: false }
]

/** Intended differences: a pattern for the path in the response, and the reason. */
const ON_PURPOSE: [path: RegExp, why: string][] = [
  [
    /^no rights, present: .*errorCode: 29 \| 100$/,
    'a user who may not describe a topic does not learn that its id exists'
  ],
  [/DescribeUserScramCredentials v0 on a controller/, 'the controllers of Apache Kafka fail with UNKNOWN_SERVER_ERROR'],
  [/DescribeQuorum .*(highWatermark|logEndOffset)/, 'the metadata logs have different lengths'],
  [/^invalid .*: -1 \| 42$/, 'INVALID_REQUEST is more precise than UNKNOWN_SERVER_ERROR']
]

export const differentialPermissions: Suite = {
  name: 'differential-rights',
  settings: SECURED,
  unhealthy: 'single requests leave partial state, and the checks of health have no login here',
  async run(target, checks) {
    if (target.tools === undefined) return checks.skip('all', noTools)
    const kafka = await startBroker(
      { kind: 'kafka', program: target.tools.program },
      join(target.scratch, 'kafka'),
      SECURED
    )
    const [expected, actual] = await Promise.all([play(kafka), play(target)]).finally(() => kafka.stop())
    await checks.check(`${expected.answers.length} responses`, async () => {
      const differences = expected.answers
        .flatMap(({ step, answer }, at) => differencesOf(answer, actual.answers[at]?.answer, step))
        .filter(difference => !ON_PURPOSE.some(([path]) => path.test(difference)))
      assert.equal(differences.length, 0, `Apache Kafka | this broker\n${differences.join('\n')}`)
    })
  }
}

function portOf(address = ''): number {
  return Number(address.split(':')[1])
}

async function play(addresses: Addresses): Promise<Stage> {
  const stage = new Stage(addresses.bootstrap, '')
  const admin = await logIn(portOf(addresses.bootstrap), 'admin')
  const ids = { absent: UNKNOWN_ID, present: await createResources([admin], 'present') }
  for (const { title, needs, isExact } of USERS) {
    await setAcls(
      admin,
      needs.flatMap(need => Object.keys(ids).map(name => aclOf(need, name)))
    )
    await stage.settle()
    for (const [name, topicId] of Object.entries(ids)) {
      const samples = samplesOf(name, topicId).map(each =>
        isExact ? each : { ...each, versions: each.versions.slice(-1) }
      )
      for await (const [step, response] of responsesOf(addresses, samples)) {
        stage.keep(
          `${title}, ${name}: ${step}`,
          isExact ? response : errorsIn(response).find(each => /AUTHORIZATION/.test(each))
        )
      }
    }
  }
  await setAcls(admin, STORED_ACLS)
  await stage.settle()
  for (const [fields] of FILTERS)
    stage.keep(JSON.stringify(fields), await admin.send(describeAcls, 3, { ...EVERY_ACL, ...fields }))
  const filters = FILTERS.map(([fields]) => ({ ...EVERY_ACL, ...fields }))
  stage.keep('deletion', await admin.send(deleteAcls, 3, { filters }))
  for (const acl of INVALID_ACLS) stage.keep(`invalid ${JSON.stringify(acl)}`, await addAcls(admin, [acl]))
  await admin.close()
  return stage
}

async function* responsesOf({ bootstrap, controllers }: Addresses, samples: readonly Sample[]) {
  for (const { api, listeners, versions, request } of samples) {
    for (const listener of listeners) {
      const alice = await logIn(portOf(listener === 'broker' ? bootstrap : controllers), 'alice')
      for (const version of versions) {
        const response = await alice.send(api, version, request(version) as RequestDraft<Api>).catch(error => {
          if (isFailure(error)) return error.code
          throw error
        })
        yield [`${api.name} v${version} on a ${listener}`, response] as const
      }
      await alice.close()
    }
  }
}
