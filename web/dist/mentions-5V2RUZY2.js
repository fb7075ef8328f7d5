import{pb as o,qb as r}from"./chunk-IBHWRECS.js";import"./chunk-7H4AAMWN.js";export{r as findMentions,o as listSegments};
