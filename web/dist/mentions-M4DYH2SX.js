import{ob as o,pb as r}from"./chunk-MTPBUVTI.js";import"./chunk-DQ7DKYHU.js";export{r as findMentions,o as listSegments};
