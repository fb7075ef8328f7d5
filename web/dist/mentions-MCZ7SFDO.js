import{ob as o,pb as r}from"./chunk-5X45LKWC.js";import"./chunk-2FQPVUKE.js";export{r as findMentions,o as listSegments};
