import{pb as o,qb as r}from"./chunk-OH7LKXKX.js";import"./chunk-3Q4CNGQ4.js";export{r as findMentions,o as listSegments};
