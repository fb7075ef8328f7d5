import{pb as o,qb as r}from"./chunk-JJMO2JTN.js";import"./chunk-LXQJ5EKF.js";export{r as findMentions,o as listSegments};
