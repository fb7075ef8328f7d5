import{pb as o,qb as r}from"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{r as findMentions,o as listSegments};
