/** Tests how the name of an image is cut. */
import test from "ava";
import { imageCell } from "../../src/cli/render/image-cell.js";

test("an image that does not fit loses its digest and then its beginning, and keeps its tag", (t) => {
  const image = `registry.example.com/shop:1.2@sha256:${"a".repeat(64)}`;
  t.is(imageCell(image, 49), "registry.example.com/shop:1.2@sha256:aaaaaaaaaaaa");
  t.is(imageCell(image, 29), "registry.example.com/shop:1.2");
  t.is(imageCell(image, 16), "…le.com/shop:1.2");
});
