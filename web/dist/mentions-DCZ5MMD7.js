import{ob as o,pb as r}from"./chunk-J5J5Y664.js";import"./chunk-B4UYCKWL.js";export{r as findMentions,o as listSegments};
