// Lists, creates and deletes ACLs.
import type { AclFilter, DeleteAclResponse, DescribeAclResponse } from 'kafkajs'
import { isLost } from '../../cluster/errors.ts'
import type { Requests } from '../../cluster/requests.ts'
import { deleteMatchingAcls, findAcls, storeAcls } from '../../operations/requests/acl-requests.ts'
import type { OptionsOf } from './arguments.ts'

export async function describeAcls(requests: Requests, filter: AclFilter) {
  const resources = await findAcls(requests, filterOf(filter))
  return { resources: resources.map(renamed) } as DescribeAclResponse
}

export async function createAcls(requests: Requests, { acl }: OptionsOf<'createAcls'>): Promise<boolean> {
  await storeAcls(
    requests,
    acl.map(({ resourceType, resourceName, resourcePatternType, principal, host, operation, permissionType }) => {
      return {
        resourceType,
        resourceName,
        patternType: resourcePatternType,
        principal,
        host,
        operation,
        permissionType
      }
    })
  )
  return true
}

/** A lost response is not retried, because the next one would not list what has been deleted. */
export async function deleteAcls(requests: Requests, { filters }: OptionsOf<'deleteAcls'>) {
  const results = await requests.persist(async () => {
    // A broker that is already dead fails this request, which can be retried.
    await requests.metadata([])
    return await deleteMatchingAcls(requests, filters.map(filterOf)).catch((error: Error) => {
      if (isLost(error)) return error
      throw error
    })
  })
  if (!Array.isArray(results)) throw results
  const filterResponses = results.map(each => ({ ...each, matchingAcls: each.matchingAcls.map(renamed) }))
  return { filterResponses } as DeleteAclResponse
}

function filterOf(filter: AclFilter) {
  return {
    resourceTypeFilter: filter.resourceType,
    resourceNameFilter: filter.resourceName ?? null,
    patternTypeFilter: filter.resourcePatternType,
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: filter.operation,
    permissionType: filter.permissionType
  }
}

function renamed<T extends { patternType: number }>({ patternType, ...rest }: T) {
  return { ...rest, resourcePatternType: patternType }
}
