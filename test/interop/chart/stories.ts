// The sequences of scenes, the longest first. Each gets a Kubernetes cluster of its own.
import { checkAcceptance } from './acceptance.ts'
import { playExtras, playGrown, playSeparate } from './open-scenes.ts'
import { playRecovered } from './recovery-scenes.ts'
import type { Stage } from './release.ts'
import { playRendered } from './rendered-scenes.ts'
import { playSecured } from './secured-scenes.ts'
import { playMistaken, playUpgraded } from './upgrade-scenes.ts'

export const STORIES: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  upgraded: playUpgraded,
  separate: playSeparate,
  secured: playSecured,
  mistaken: playMistaken,
  rendered: playRendered,
  recovered: playRecovered,
  grown: playGrown,
  extras: playExtras,
  variants: checkAcceptance
}
