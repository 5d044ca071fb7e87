// The routes of Confluent's REST interface.

import { SCHEMA_TYPES } from '../../../../../protocol/schema-formats/base/format.ts'
import { VERSION } from '../../../../version.ts'
import { RegistryError } from '../errors.ts'
import { type Permissions, SubjectPermissions } from '../permissions.ts'
import type { Request } from '../request.ts'
import { deleteContext, deleteSubject, deleteVersion } from './deletion.ts'
import * as queries from './queries.ts'
import { lookUp, register, reserveIds, testCompatibility } from './registration.ts'
import { deleteConfig, deleteMode, getConfig, getMode, putConfig, putMode } from './settings.ts'
import { type Decision, respond, type Situation } from './situation.ts'

/**
 * How current the state must be. `none`: the route reads no state. `miss`: a schema that is found is right in any state,
 * because an id keeps its text. `preferred`: if the newest state cannot be had, a schema that is found is still given,
 * so that producers and consumers start during an outage. `always`: an older state could hide an acknowledged change.
 */
export type Currency = 'none' | 'miss' | 'preferred' | 'always'

type Decide = (situation: Situation, ...parameters: string[]) => Decision

export interface Route {
  readonly currency: Currency
  readonly decide: (situation: Omit<Situation, 'permissions'>, caller: Permissions) => Decision
}

const empty: Decide = () => respond({})
/** Serializers then name subjects after their topics. */
const noAssociations: Decide = () => respond([])
const clusterIds: Decide = ({ clusterId }) =>
  respond({
    scope: { path: [], clusters: { 'kafka-cluster': clusterId, 'schema-registry-cluster': 'schema-registry' } }
  })

/** A `*` in a path is a parameter. */
const ROUTES: readonly (readonly [route: string, currency: Currency, decide: Decide])[] = [
  ['GET /schemas/ids/*', 'miss', queries.getById],
  ['GET /schemas/ids/*/schema', 'miss', queries.getTextById],
  ['GET /schemas/ids/*/subjects', 'always', queries.subjectsById],
  ['GET /schemas/ids/*/versions', 'always', queries.versionsById],
  ['GET /schemas/guids/*', 'miss', queries.getByGuid],
  ['GET /schemas/guids/*/ids', 'always', queries.idsByGuid],
  ['GET /schemas/types', 'none', () => respond(SCHEMA_TYPES)],
  // Only moldau has this route.
  ['PUT /schemas/highest-id', 'always', reserveIds],
  ['GET /schemas', 'always', queries.listSchemas],
  ['GET /subjects', 'always', queries.listSubjects],
  ['POST /subjects/*', 'preferred', lookUp],
  ['DELETE /subjects/*', 'always', deleteSubject],
  ['GET /subjects/*/metadata', 'always', queries.latestWithMetadata],
  ['GET /subjects/*/versions', 'always', queries.listVersions],
  ['POST /subjects/*/versions', 'preferred', register],
  ['GET /subjects/*/versions/latest', 'always', (situation, name) => queries.getVersion(situation, name, 'latest')],
  ['GET /subjects/*/versions/-1', 'always', (situation, name) => queries.getVersion(situation, name, 'latest')],
  ['GET /subjects/*/versions/*', 'preferred', queries.getVersion],
  ['DELETE /subjects/*/versions/*', 'always', deleteVersion],
  ['GET /subjects/*/versions/*/schema', 'always', queries.getVersionText],
  ['GET /subjects/*/versions/*/referencedby', 'always', queries.listReferrers],
  ['POST /compatibility/subjects/*/versions', 'always', testCompatibility],
  ['POST /compatibility/subjects/*/versions/*', 'always', testCompatibility],
  ...['', '/*'].flatMap(scope => [
    [`GET /config${scope}`, 'always', getConfig] as const,
    [`PUT /config${scope}`, 'always', putConfig] as const,
    [`DELETE /config${scope}`, 'always', deleteConfig] as const,
    [`GET /mode${scope}`, 'always', getMode] as const,
    [`PUT /mode${scope}`, 'always', putMode] as const,
    [`DELETE /mode${scope}`, 'always', deleteMode] as const
  ]),
  ['GET /contexts', 'always', queries.listContexts],
  ['DELETE /contexts/*', 'always', deleteContext],
  ['GET /associations/resources/*', 'none', noAssociations],
  ['GET /associations/resources/*/*', 'none', noAssociations],
  ['GET /associations/subjects/*', 'none', noAssociations],
  ['GET /v1/metadata/id', 'none', clusterIds],
  ['GET /v1/metadata/version', 'none', () => respond({ version: VERSION, commitId: 'moldau' })],
  // Programs that were written for Karapace wait for this.
  ['GET /master_available', 'always', () => respond({ master_available: true })],
  ['GET /', 'none', empty],
  ['POST /', 'none', empty]
]

const TABLE = ROUTES.map(([route, currency, decide]) => {
  const [method, path = ''] = route.split(' ')
  return { method, pattern: path.split('/').filter(Boolean), currency, decide }
})

/** Throws a RegistryError. */
export function routeOf({ method, segments }: Request): Route {
  const fitting = TABLE.filter(
    ({ pattern }) =>
      pattern.length === segments.length && pattern.every((each, index) => each === '*' || each === segments[index])
  )
  const route = fitting.find(each => each.method === method)
  if (route === undefined) {
    throw fitting.length > 0
      ? new RegistryError(405, 'HTTP 405 Method Not Allowed')
      : new RegistryError(404, 'HTTP 404 Not Found')
  }
  const parameters = segments.filter((_, index) => route.pattern[index] === '*')
  const decide: Route['decide'] = (given, caller) =>
    route.decide({ ...given, permissions: new SubjectPermissions(caller, given.state, given.parser) }, ...parameters)
  return { currency: route.currency, decide }
}
