import{a as o,b as r,c as m}from"./chunk-EC67WBAM.js";import"./chunk-JJMO2JTN.js";import"./chunk-LXQJ5EKF.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};
