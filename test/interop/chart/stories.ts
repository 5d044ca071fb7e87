// The sequences of scenes, the longest first. Each gets a Kubernetes cluster of its own.
import { checkAcceptance } from './acceptance.ts'
import { playGrown, playSeparate } from './open-scenes.ts'
import type { Stage } from './release.ts'
import { playSecured } from './secured-scenes.ts'
import { playMistaken, playUpgraded } from './upgrade-scenes.ts'

export const STORIES: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  upgraded: playUpgraded,
  separate: playSeparate,
  secured: playSecured,
  mistaken: playMistaken,
  grown: playGrown,
  variants: checkAcceptance
}
