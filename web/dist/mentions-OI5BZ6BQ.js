import{lb as o,mb as r}from"./chunk-65XGPU4M.js";import"./chunk-W2OABLTJ.js";export{r as findMentions,o as listSegments};
