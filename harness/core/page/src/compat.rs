//! Items that are kept only so that code written for earlier releases still compiles.

use crate::happened::Weight;

impl Weight {
    #[doc(hidden)]
    #[deprecated = "use `History`"]
    #[expect(non_upper_case_globals, reason = "it stands in for a variant")]
    pub const Life: Weight = Weight::History;
}
