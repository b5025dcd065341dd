import { expect, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { checkShare } from "../../src/fair-share.ts";

/** How many of 100 places each gets that takes what it can, one after another. */
function sharesOf(principals: readonly string[]): readonly number[] {
  let taken = 0;
  return principals.map((principal) => {
    for (let own = 0; ; own += 1, taken += 1) {
      try {
        checkShare(principal, { noun: "places", max: 100, taken, own: () => own });
      } catch {
        return own;
      }
    }
  });
}

test("a principal leaves as many places as it takes, unless nobody logs in", () => {
  expect(sharesOf(["User:a", "User:b", "User:c"])).toEqual([50, 25, 13]);
  expect(sharesOf([anonymous.principal, "User:a"])).toEqual([100, 0]);
});
