// What needs the location alone: finding a backup, verifying, pruning.

import { Fault } from "../errors.ts";
import { pastFailures } from "../tier/object-store.ts";
import { damageOf, type Archive } from "./archive.ts";
import { manifestKey, objectKey, objectsOf, type Manifest } from "./manifest.ts";
import { inLanes } from "./tries.ts";

/** Ascending, at least one. Throws resource_not_found. */
export async function numbersIn(archive: Archive): Promise<number[]> {
  const numbers = await archive.numbers();
  if (numbers.length > 0) return numbers;
  throw new Fault("resource_not_found", `There is no backup in ${archive.name}`);
}

/** The newest one that was taken by that time; null: the newest. Never an older one in place of a damaged one. */
export async function findBackup(archive: Archive, time: number | null): Promise<Manifest> {
  const until = time ?? Infinity;
  /** Of the next newer one, which may have been taken by then too. */
  let damage: Fault | null = null;
  /** Its summary says so. Then a later date of an older one, from a clock that was ahead, does not excuse it. */
  let isMeant = false;
  for (const number of (await numbersIn(archive)).toReversed()) {
    const summary = await archive.summary(number).catch(damageOf);
    if (summary instanceof Fault) damage = summary;
    else if (summary.takenAt > until && !isMeant) damage = null;
    else if (damage === null || summary.takenAt === until) {
      const manifest = await archive.manifest(number).catch(damageOf);
      if (!(manifest instanceof Fault)) return manifest;
      [damage, isMeant] = [manifest, true];
    } else {
      const detail = `${damage.message}. For the backup before it: --until ${new Date(summary.takenAt).toISOString()}`;
      throw new Fault("storage_damaged", detail);
    }
  }
  if (damage !== null) throw damage;
  const detail = `No backup in ${archive.name} was taken by ${new Date(until).toISOString()}. See: rivulet backup list LOCATION`;
  throw new Fault("resource_not_found", detail);
}

/** Reads every object of these backups, each once. Yields for each backup what is damaged, in words; nothing for one that
 *  was pruned meanwhile, as `backup --follow --keep` does beside a long verify. */
export async function* verify(
  archive: Archive,
  numbers: readonly number[],
  onBytes: (bytes: number) => void,
): AsyncGenerator<{ readonly number: number; readonly damage: readonly string[] }> {
  /** Of the backup before: no older one shares an object that it lacks. */
  let known = new Map<string, string | null>();
  const damageIn = async (number: number): Promise<readonly string[]> => {
    const manifest = await archive.manifest(number).catch(damageOf);
    if (manifest instanceof Fault) return [manifest.message];
    const names = new Map(manifest.topics.map(({ topicId, name }) => [topicId, name]));
    const found = await inLanes(manifest.topics.flatMap(objectsOf), async (object) => {
      const claim = JSON.stringify(object);
      if (known.has(claim)) return [claim, known.get(claim)!] as const;
      const read = await archive.batches(object).catch(damageOf);
      onBytes(object.bytes);
      const name = names.get(object.topicId);
      return [claim, read instanceof Fault ? `Topic ${name}: ${read.message}` : null] as const;
    });
    known = new Map(found);
    return found.flatMap(([, damage]) => damage ?? []);
  };
  for (const number of numbers) {
    const damage = await damageIn(number);
    if (damage.length === 0 || (await archive.numbers()).includes(number)) yield { number, damage };
  }
}

/**
 * Deletes the backups that were taken before `before`, but never the newest; then the objects that no backup needs, also those
 * of killed runs. A run that is under way has a higher number than any manifest, and is left alone.
 * Cost: a listing, the two oldest manifests that stay, and the newest.
 */
export async function prune(
  archive: Archive,
  { before, isDryRun }: { readonly before: number; readonly isDryRun: boolean },
): Promise<{ readonly backups: number; readonly objects: number }> {
  const numbers = await numbersIn(archive);
  // If the newest is damaged, the older ones may be all there is.
  const newest = await archive.manifest(numbers.at(-1)!);
  const kept = await oldestKept(archive, numbers, before);
  if (kept === null) return { backups: 0, objects: 0 };
  // Also where no backup is due: an earlier pruning may have left objects.
  const objects = await archive.objects();
  const listed = new Set(objects.map(({ key }) => key));
  const unlisted = newest.topics.flatMap(objectsOf).filter((one) => !listed.has(objectKey(one)));
  await inLanes(unlisted, async (object) => void (await archive.batches(object)));
  const older = numbers.filter((number) => number < kept);
  // The oldest does not speak for the later ones if it has come late, under the number of the one that they went on from.
  const next = numbers.slice(0, -1).find((number) => number > kept);
  const needed = new Set<string>();
  const spare = (manifest: Manifest | Fault): void => {
    if (manifest instanceof Fault) return;
    for (const object of manifest.topics.flatMap(objectsOf)) needed.add(objectKey(object));
  };
  spare(newest);
  if (kept < newest.number) spare(await archive.manifest(kept));
  if (next !== undefined) spare(await archive.manifest(next).catch(damageOf));
  const dead = objects.filter(({ key, number }) => number <= kept && !needed.has(key));
  if (!isDryRun) {
    // Manifests first: no backup is ever listed without its objects.
    for (const number of older) await archive.delete(manifestKey(number));
    await pastFailures((passOver) =>
      inLanes(dead, ({ key }) => archive.delete(key).catch(passOver)),
    );
  }
  return { backups: older.length, objects: dead.length };
}

/** The first young backup. But an unreadable one just before it may be young too, and cannot tell which objects are dead: then,
 *  and where none is young, the last old one. Null: there is none. */
async function oldestKept(archive: Archive, numbers: readonly number[], before: number) {
  let lastOld: number | null = null;
  let followsDamage = false;
  for (const number of numbers) {
    const summary = await archive.summary(number).catch(damageOf);
    if (summary instanceof Fault) followsDamage = true;
    else if (summary.takenAt < before) [lastOld, followsDamage] = [number, false];
    else return followsDamage ? lastOld : number;
  }
  return lastOld;
}
