// Finds groups that need attention because they have a trouble, or are far behind and not catching up.
import { aboutGroup, type Finding } from '../../../operations/checks/finding.ts'
import { troubleFindings } from '../../../operations/checks/stuck-groups.ts'
import { isProgressGroup } from '../../../operations/internal.ts'
import { ageText } from '../../../operations/quantities.ts'
import type { GroupLag, Lags } from './lags.ts'

/** A group is reported only if it lags by more than this time. */
const TOLERATED_MS = 60_000
const REPORTED_MAX = 5

export function groupFindings(lags: Pick<Lags, 'groups' | 'trendOf'>): readonly Finding[] {
  const late = lags.groups
    .filter(each => !each.troubles?.length && !each.isExcused && !each.isPaused && !each.isIdle)
    .filter(each => !isProgressGroup(each) && (each.behindMs ?? 0) > TOLERATED_MS && (each.lag ?? 0) > 0)
    .sort((a, b) => (b.behindMs ?? 0) - (a.behindMs ?? 0))
  const behind = late
    .flatMap(each => aboutGroup(each.group, findingOf(each, lags.trendOf(each.group))))
    .slice(0, REPORTED_MAX)
  return [...troubleFindings(lags.groups), ...behind]
}

function findingOf({ group, type, members, lag, behindMs }: GroupLag, trend: number | null): readonly Finding[] {
  const behind = `group ${group} is ${ageText(behindMs ?? 0)} behind, ${(lag ?? 0).toLocaleString('en-US')} records`
  if (members === 0) {
    const advice = 'start its consumers, or delete the group if it is not used any more'
    return [{ level: 'warning', text: `${behind}, and has no running member`, advice }]
  }
  if (trend !== null && trend < 0) {
    const advice = `at this rate it is up to date in ${ageText(((lag ?? 0) / -trend) * 1000)}`
    return [{ level: 'warning', text: `${behind}, and is catching up`, advice }]
  }
  const text = trend === null ? behind : `${behind}, and does not catch up`
  const advice =
    type === 'share'
      ? 'open the page of the group, and add workers only if many records are "waiting" and it is not stalled'
      : 'add members up to the number of partitions, or look for what slows down its consumers'
  return [{ level: 'warning', text, advice }]
}
