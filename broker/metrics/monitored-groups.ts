// The groups of this broker that have metrics: all but the idle ones (groups/retention.ts).
import type { ListedGroup } from '../groups/describe.ts'
import type { Services } from '../handlers/base/services.ts'
import { systemClock } from '../runtime/clock.ts'
import { inSlices } from '../runtime/slices.ts'

export async function monitoredGroups({ groups }: Pick<Services, 'groups'>): Promise<ListedGroup[]> {
  const monitored: ListedGroup[] = []
  await inSlices(systemClock, groups.listGroups({ statesFilter: [], typesFilter: [] }).groups, group => {
    if (!groups.isIdle(group.groupId)) monitored.push(group)
  })
  return monitored
}
