// x
export type SetName = 'short' | 'ci' | 'full'
export const isSetName = (name: string): name is SetName => ['short', 'ci', 'full'].includes(name)
export function setsOf(_name: string): { shortForm: boolean; longForm: 'ci' | 'full' } {
  return { shortForm: true, longForm: 'ci' }
}
