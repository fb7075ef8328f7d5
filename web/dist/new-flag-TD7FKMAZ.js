import{a as o,b as r,c as m,d as p}from"./chunk-I2F3YQ3M.js";import"./chunk-WSINU677.js";import"./chunk-JJXAN63U.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
