// The only other release of moldau that can run in a cluster with this one, and the refusal of all earlier ones.

export const PREVIOUS_RELEASE = '0.8.0'

/** `node` is a text such as "broker 2". */
export function oldReleaseRefusal(node: string): string {
  return (
    `${node} runs a moldau release before ${PREVIOUS_RELEASE}, which this release cannot work with; ` +
    'upgrade the cluster release by release, or stop all nodes and start them with this release'
  )
}
